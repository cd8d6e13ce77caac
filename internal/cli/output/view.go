package output

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"
)

// View describes how values of type T are printed. Either Columns or Line must be set.
type View[T any] struct {
	Kind    string // the "kind" of a list in JSON
	Columns []Column[T]

	// Line returns a value as text, without a newline at the end. If Line is set, it is used instead of a table. Values
	// for which it returns "" are omitted.
	Line func(p Printer, v T) string

	// Name returns the text for the Name format. Values for which it returns "" are omitted.
	Name func(T) string
}

// Column is a column of a table.
type Column[T any] struct {
	Head  string
	Wide  bool           // shown only in the Wide format
	Cell  func(T) string // returns the text
	Style func(T) Style  // optional
	Right bool           // aligned to the right, for numbers

	// If Optional is set, a terminal doesn't show the column when all of its cells in the first batch of rows are empty.
	Optional bool
}

// List prints all items.
func (v View[T]) List(p Printer, items []T) error {
	if p.Text() || p.Format == Name || p.Format == NDJSON {
		return v.Stream(p).WriteAll(items)
	}
	if items == nil {
		items = []T{} // an empty array in JSON, not null
	}
	return writeDocument(p, struct {
		Kind  string `json:"kind"`
		Items []T    `json:"items"`
	}{v.Kind, items})
}

// One prints a single value.
func (v View[T]) One(p Printer, item T) error { return v.Stream(p).Write(item) }

// Stream prints values one at a time. It is not safe for concurrent use.
type Stream[T any] struct {
	p       Printer
	view    View[T]
	columns []Column[T]
	widths  []int // column widths; nil until the header is written
}

// Stream returns a Stream that prints to p.
func (v View[T]) Stream(p Printer) *Stream[T] {
	hidden := func(c Column[T]) bool { return c.Wide && p.Format != Wide }
	return &Stream[T]{p: p, view: v, columns: slices.DeleteFunc(slices.Clone(v.Columns), hidden)}
}

// WriteAll prints several values. In a table, they are aligned with each other.
func (s *Stream[T]) WriteAll(items []T) error {
	if s.p.Text() && s.view.Line == nil {
		return s.table(items)
	}
	for _, item := range items {
		if err := s.Write(item); err != nil {
			return err
		}
	}
	return nil
}

// Write prints a value.
func (s *Stream[T]) Write(item T) error {
	switch {
	case s.p.Format == Name && s.view.Name == nil:
		return nil
	case s.p.Format == Name:
		return s.line(printable(s.view.Name(item)))
	case !s.p.Text():
		return writeDocument(s.p, item)
	case s.view.Line != nil:
		return s.line(s.view.Line(s.p, item))
	}
	return s.table([]T{item})
}

func (s *Stream[T]) line(text string) error {
	if text == "" {
		return nil
	}
	return Write(s.p.W, text+"\n")
}

type cell struct {
	text  string
	style Style
}

// table prints table rows, preceded by the header on the first call. Columns never shrink, so that later rows line up
// with earlier ones.
func (s *Stream[T]) table(items []T) error {
	var rows [][]cell
	if s.widths == nil {
		s.chooseColumns(items)
		rows = append(rows, s.header())
	}
	for _, item := range items {
		rows = append(rows, s.row(item))
	}
	for _, row := range rows {
		for i, c := range row {
			s.widths[i] = max(s.widths[i], utf8.RuneCountInString(c.text))
		}
	}
	var b strings.Builder
	for _, row := range rows {
		s.writeRow(&b, row)
	}
	return Write(s.p.W, b.String())
}

// chooseColumns removes the optional columns that are empty for all items, if the output is a terminal.
func (s *Stream[T]) chooseColumns(items []T) {
	if s.p.Terminal {
		s.columns = slices.DeleteFunc(s.columns, func(c Column[T]) bool {
			return c.Optional && !slices.ContainsFunc(items, func(item T) bool { return c.Cell(item) != "" })
		})
	}
	s.widths = make([]int, len(s.columns))
}

func (s *Stream[T]) header() []cell {
	var header []cell
	for _, c := range s.columns {
		header = append(header, cell{c.Head, Strong})
	}
	return header
}

func (s *Stream[T]) row(item T) []cell {
	var row []cell
	for _, c := range s.columns {
		text := cmp.Or(printable(c.Cell(item)), "-") // never leave a cell empty, so that scripts can split rows at spaces
		style := Plain
		if c.Style != nil {
			style = c.Style(item)
		}
		row = append(row, cell{text, style})
	}
	return row
}

func (s *Stream[T]) writeRow(b *strings.Builder, row []cell) {
	for i, c := range row {
		if i > 0 {
			b.WriteString("  ")
		}
		text := s.p.Paint(c.style, c.text)
		padding := strings.Repeat(" ", s.widths[i]-utf8.RuneCountInString(c.text))
		switch {
		case s.columns[i].Right:
			b.WriteString(padding + text)
		case i == len(row)-1:
			b.WriteString(text)
		default:
			b.WriteString(text + padding)
		}
	}
	b.WriteByte('\n')
}
