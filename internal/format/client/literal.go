package client

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"gonode/internal/elixir"
)

// This file turns text from another node into Elixir literals. Whatever the text is, it cannot escape from its
// literal, or cause a compiler error or warning.

var (
	// plainAtom matches the atoms that need no quotes; quoting them causes a compiler warning. Elixir versions disagree on
	// whether other letters need quotes, so atomName writes those letters as escape sequences, which every version requires
	// to be quoted.
	plainAtom = regexp.MustCompile(`^[A-Za-z_ß-öø-ÿ][A-Za-z0-9_@ß-öø-ÿ]*[?!]?$`)

	// punctuation matches the atoms that may be operators, which have their own quoting rules.
	punctuation = regexp.MustCompile(`^[[:punct:]]+$`)
)

// atom formats name as an Elixir atom, such as :ok or Shop.Order.
func atom(name string) string {
	if name == "nil" || name == "true" || name == "false" {
		return name
	}
	module, isModule := strings.CutPrefix(name, "Elixir.")
	isShadowed := strings.HasPrefix(module+".", elixir.Namespace+".") || strings.HasPrefix(module+".", "Elixir.")
	if isModule && moduleName.MatchString(module) && !isShadowed {
		return module
	}
	return ":" + atomName(name)
}

// atomName formats an atom without its colon, as in the key of a keyword list.
func atomName(name string) string {
	if plainAtom.MatchString(name) {
		return name
	}
	if punctuation.MatchString(name) {
		return `"` + escape(name, func(rune) bool { return true }) + `"`
	}
	return `"` + escape(name, func(r rune) bool { return r == '"' || !isPrintableASCII(r) }) + `"`
}

func isPrintableASCII(r rune) bool { return ' ' <= r && r <= '~' }

// quote formats text as a single-line Elixir string.
func quote(text string) string {
	text = strings.ReplaceAll(text, "\n", " ")
	return `"` + escape(text, func(r rune) bool { return r == '"' || !unicode.IsPrint(r) }) + `"`
}

// heredoc formats a documentation attribute such as @doc, using a heredoc unless text is short and simple.
func heredoc(attribute, text string) string {
	text = strings.TrimSpace(text)
	if !strings.ContainsAny(text, "\n\"") && len(text) < 80 {
		return "  " + attribute + " " + quote(text) + "\n"
	}
	var b strings.Builder
	b.WriteString("  " + attribute + " \"\"\"\n")
	for line := range strings.Lines(text + "\n") {
		line = escape(strings.TrimRightFunc(line, unicode.IsSpace), func(r rune) bool { return r != '\t' && !unicode.IsPrint(r) })
		if line != "" {
			b.WriteString("  " + strings.ReplaceAll(line, `"""`, `\"""`))
		}
		b.WriteString("\n")
	}
	b.WriteString("  \"\"\"\n")
	return b.String()
}

// escape escapes backslashes, interpolations and the characters for which isSpecial returns true. Invalid UTF-8 becomes
// the replacement character.
func escape(text string, isSpecial func(rune) bool) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case r == '\\', r == '"' && isSpecial(r), strings.HasPrefix(text[i:], "#{"):
			b.WriteString(`\` + string(r))
		case isSpecial(r), mayJoinNext(r):
			fmt.Fprintf(&b, `\u{%X}`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// number formats a positive number, with underscores if it is above 9999.
func number(n int64) string {
	text := strconv.FormatInt(n, 10)
	if len(text) < 5 {
		return text
	}
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "_" + text[i:]
	}
	return text
}

// mayJoinNext reports whether a letter may form one grapheme with the character after it. Elixir reads strings grapheme by
// grapheme, so it would miss a backslash or closing quote after such a letter. These letters occur in Malayalam and in
// historic Brahmic scripts.
func mayJoinNext(r rune) bool {
	const malayalamDotReph = 0x0D4E
	isBrahmic := 0x11000 <= r && r <= 0x11FFF
	return r == malayalamDotReph || isBrahmic
}
