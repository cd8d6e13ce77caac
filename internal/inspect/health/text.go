package health

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// count formats a number with commas: 27,512.
func count(n int64) string {
	digits := strconv.FormatInt(n, 10)
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// several formats a count with a singular or plural noun: "1 process" or "8 processes".
func several(n int64, one, many string) string { return count(n) + " " + plural(n, one, many) }

func plural(n int64, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// size formats a number of bytes.
func size(bytes int64) string {
	switch {
	case bytes >= 10e9:
		return fmt.Sprintf("%.0f GB", float64(bytes)/1e9)
	case bytes >= 1e9:
		return fmt.Sprintf("%.1f GB", float64(bytes)/1e9)
	case bytes >= 10e6:
		return fmt.Sprintf("%.0f MB", float64(bytes)/1e6)
	case bytes >= 1e6:
		return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
	}
	return fmt.Sprintf("%.0f kB", float64(bytes)/1e3)
}

// duration formats a duration with a single unit, such as "3 hours".
func duration(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes", d/time.Minute)
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}

// Printable escapes the control characters in text from a node, which could otherwise manipulate a terminal or a log.
func Printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// Module removes the "Elixir." prefix from the name of a module, process or function.
func Module(name string) string { return strings.TrimPrefix(name, "Elixir.") }

// withoutPID returns the part of a process's label that stays the same if another process takes over its work.
func withoutPID(label string) string {
	if !strings.HasPrefix(label, "<") {
		return label
	}
	_, module, _ := strings.Cut(label, ">")
	return module
}

// SourceName is like Module for names in Erlang syntax. It converts 'Elixir.Shop.Orders':init/1 to Shop.Orders.init/1.
func SourceName(name string) string {
	if strings.Contains(name, "'Elixir.") {
		name = strings.NewReplacer("'Elixir.", "", "':", ".").Replace(name)
	}
	return strings.ReplaceAll(name, "'", "")
}

func frames(stack []string) (all []string) {
	for _, frame := range stack {
		all = append(all, Module(frame))
	}
	return all
}

// sentence capitalizes an error message, and ends it with a period.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}
