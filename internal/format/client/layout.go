package client

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// This file breaks lines as mix format does. It needs only a few of the formatter's rules, because a type that is longer
// than maxInline gets a definition of its own, and so never needs a line break where it is used.

const (
	width     = 98 // the maximum length of a line
	maxInline = 50
)

// size returns the number of columns that text takes.
func size(text string) int { return utf8.RuneCountInString(text) }

func fits(line string) bool { return size(line) <= width }

// newline returns a line break with indentation.
func newline(indent int) string { return "\n" + strings.Repeat(" ", indent) }

// typespec returns a typespec such as @spec reserve(String.t(), integer()) :: :ok. The return type is the union of
// results.
func typespec(attribute, function string, params []item, results []string) string {
	start := "  " + attribute + " "
	head := container{function + "(", params, ")"}
	result := strings.Join(results, " | ")
	text := start + head.flat() + " ::"
	isTooLong := !fits(text)
	if len(params) == 1 {
		isTooLong = !fits(start + head.flat()) // with one parameter, mix format doesn't count the "::"
	}
	if isTooLong && len(params) > 0 {
		text = start + brokenHead(head, len(start)) + " ::"
	}
	lastLine := text[strings.LastIndex(text, "\n")+1:]
	if fits(lastLine + " " + result) {
		return text + " " + result + "\n"
	}
	return text + newline(len(start)+2) + result + "\n"
}

// brokenHead formats the name and the parameters of a typespec that is too long for one line.
func brokenHead(head container, indent int) string {
	if len(head.items) == 1 && head.items[0].label == "" {
		if param, ok := openOnLine(indent+size(head.open), head.items[0].value, indent); ok {
			return head.open + param + head.close
		}
	}
	return head.broken(indent)
}

// definition returns the source of a function that passes its request and options to the library function entryPoint.
func definition(name string, params []string, entryPoint string, request, options []string) string {
	head := container{name + "(", items(params), ")"}
	if len(params) == 0 && !strings.HasPrefix(name, "unquote(") {
		head = container{open: name}
	}
	tuple := container{"{", items(request), "}"}
	if len(request) == 1 {
		tuple = container{open: request[0]}
	}
	call := container{entryPoint + "(", items(append([]string{"@client", tuple.flat()}, options...)), ")"}

	start := "  def " + head.flat()
	switch {
	case fits(start + ", do: " + call.flat()):
		return start + ", do: " + call.flat() + "\n"
	case !fits(start) && len(params) > 0:
		start = "  def " + head.broken(6)
	}
	body := call.flat()
	switch {
	case fits("    " + body):
	case len(options) == 0 && len(request) > 1 && !fits("      "+tuple.flat()+","):
		body = entryPoint + "(@client, " + tuple.broken(4) + ")"
	default:
		call.items[1].value = tuple.at(6, ",")
		body = call.broken(4)
	}
	return start + " do\n    " + body + "\n  end\n"
}

// typeDefinition returns a @type attribute that defines name as the union of one or more members.
func typeDefinition(name string, members []container) string {
	const indent = 10
	start := "  @type " + name + " ::"
	flat := union(members)
	switch {
	case fits(start + " " + flat):
		return start + " " + flat + "\n"
	case len(members) == 1 && members[0].isLiteral():
		return start + " " + members[0].broken(indent-2) + "\n"
	case indent+size(flat) <= width:
		return start + newline(indent) + flat + "\n"
	}
	text := start + newline(indent) + members[0].at(indent, "")
	for _, m := range members[1:] {
		text += newline(indent) + "| " + m.at(indent+2, "")
	}
	return text + "\n"
}

// union returns the members of a union on one line.
func union(members []container) string {
	texts := make([]string, len(members))
	for i, m := range members {
		texts[i] = m.flat()
	}
	return strings.Join(texts, " | ")
}

// container is a map, a list, a tuple or a call. Any other expression is a container without items.
type container struct {
	open  string
	items []item
	close string
}

// item is an element of a container. Its optional label is a key or name with its separator, such as "count:".
type item struct{ label, value string }

func items(values []string) []item {
	all := make([]item, len(values))
	for i, value := range values {
		all[i].value = value
	}
	return all
}

func (i item) flat() string { return strings.TrimPrefix(i.label+" ", " ") + i.value }

// isLiteral reports whether c is a map, a list or a tuple that has items.
func (c container) isLiteral() bool { return len(c.items) > 0 && c.close != ")" }

func (c container) flat() string {
	texts := make([]string, len(c.items))
	for i, item := range c.items {
		texts[i] = item.flat()
	}
	return c.open + strings.Join(texts, ", ") + c.close
}

// broken formats the container with each item on its own line.
func (c container) broken(indent int) string {
	var b strings.Builder
	b.WriteString(c.open)
	for i, item := range c.items {
		comma := ","
		if i == len(c.items)-1 {
			comma = ""
		}
		b.WriteString(newline(indent + 2))
		switch {
		case item.label == "" && len(c.items) == 1:
			b.WriteString(breakUnion(item.value, indent+2))
		case item.label != "" && indent+2+size(item.flat()+comma) > width:
			b.WriteString(item.broken(indent + 2))
		default:
			b.WriteString(item.flat())
		}
		b.WriteString(comma)
	}
	return b.String() + newline(indent) + c.close
}

// broken formats a labeled item that is too long for one line.
func (i item) broken(indent int) string {
	if text, ok := openOnLine(indent+size(i.label+" "), i.value, indent); ok {
		return i.label + " " + text
	}
	return i.label + newline(indent+2) + i.value
}

// openOnLine formats a list or map whose opening bracket stays on the current line, at the given column, and whose contents
// go on the next line. It returns false for other types, or if the bracket doesn't fit.
func openOnLine(column int, text string, indent int) (string, bool) {
	open := "["
	if strings.HasPrefix(text, "%{") {
		open = "%{"
	}
	inner, isBracketed := strings.CutPrefix(text, open)
	isUnion := breakUnion(text, 0) != text
	if !isBracketed || isUnion || column+len(open) > width {
		return "", false
	}
	last := len(inner) - 1
	return open + newline(indent+2) + inner[:last] + newline(indent) + inner[last:], true
}

// token matches a quoted atom, a bracket or the | operator in a typespec.
var token = regexp.MustCompile(`"(\\.|[^"\\])*"|[][(){}]| \| `)

// breakUnion puts each member of a union on its own line.
func breakUnion(text string, indent int) string {
	depth := 0
	return token.ReplaceAllStringFunc(text, func(found string) string {
		switch {
		case found == "(", found == "[", found == "{":
			depth++
		case found == ")", found == "]", found == "}":
			depth--
		case found == " | " && depth == 0:
			return newline(indent) + "| "
		}
		return found
	})
}

// at formats the container starting at the given column. It uses one line if that leaves room for the text in follows.
func (c container) at(column int, follows string) string {
	if flat := c.flat(); len(c.items) == 0 || column+size(flat+follows) <= width {
		return flat
	}
	return c.broken(column)
}
