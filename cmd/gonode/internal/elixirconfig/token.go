package elixirconfig

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"gonode/internal/format/elixir"
	"gonode/internal/util/lazy"
)

type tokenKind int

const (
	endOfText    tokenKind = iota
	literalToken           // a string, atom, number, character or sigil
	nameToken              // a variable, function or module, possibly with dots: System.get_env, :timer.seconds
	keyToken               // the key of a pair, including its colon
	symbolToken            // an operator, a bracket or a reserved word
)

// token is a lexical token of a program.
type token struct {
	kind    tokenKind
	text    string
	at      int
	line    int
	spaced  bool // white space precedes it
	newLine bool // it is the first token on its line
}

var (
	// separator also matches no-break spaces, which are common in code copied from web pages.
	separator  = lazy.Regexp(`^(?:[\s\p{Zs}]|#.*)*`)
	keyEnd     = lazy.Regexp(`^:(?:[\s\p{Zs}]|$)`)
	dottedName = lazy.Regexp(`^:?[\pL_][\pL\pN_@]*[?!]?(?:\.[\pL_][\pL\pN_]*[?!]?)*`)
	symbol     = lazy.Regexp(`(?s)^(?::[-+*/=!<>|&@^.]+|===?|!==?|=[>~]|<[-=>]|>=|[-~|]>|\|\|\|?|&&&?|\+\+|--|\*\*|//|` +
		`\.\.|::|\\\\|<<<?|>>>?|%\{|.)`)
	character = lazy.Regexp(`(?s)^\?\\?.`)
	reserved  = lazy.Regexp(`^(?:do|end|fn|else|rescue|catch|after|when|and|or|not|in)$`)
)

// scanner splits a program into tokens. It never fails, even on invalid Elixir.
type scanner struct {
	text     string
	at       int
	line     int
	unclosed int // the line of an unterminated string, or 0
}

// scan returns the next token.
func (s *scanner) scan() token {
	space := separator().FindString(s.text[s.at:])
	s.at += len(space)
	s.line += strings.Count(space, "\n")
	t := token{at: s.at, line: s.line, spaced: space != "", newLine: strings.Contains(space, "\n")}
	if s.at == len(s.text) {
		return t
	}
	t.kind = s.skipToken()
	if keyEnd().MatchString(s.text[s.at:]) {
		t.kind = keyToken
		s.at++
	}
	t.text = s.text[t.at:s.at]
	s.line += strings.Count(t.text, "\n")
	if t.kind == nameToken && reserved().MatchString(t.text) {
		t.kind = symbolToken
	}
	return t
}

func (s *scanner) skipToken() tokenKind {
	rest := s.text[s.at:]
	if m := elixir.SigilStart().FindStringSubmatch(rest); m != nil {
		s.at += 1 + len(m[1])
		s.skipString(m[1] == strings.ToLower(m[1]), 0)
		s.at += len(elixir.Word().FindString(s.text[s.at:]))
		return literalToken
	}
	if quote := strings.TrimPrefix(rest, ":"); strings.HasPrefix(quote, `"`) || strings.HasPrefix(quote, "'") {
		s.at += len(rest) - len(quote)
		s.skipString(true, 0)
		return literalToken
	}
	if name := dottedName().FindString(rest); name != "" {
		s.at += len(name)
		if name[0] == ':' && !strings.Contains(name, ".") {
			return literalToken
		}
		return nameToken
	}
	if literal := cmp.Or(elixir.Number().FindString(rest), character().FindString(rest)); literal != "" && rest[0] != '-' {
		s.at += len(literal)
		return literalToken
	}
	s.at += len(symbol().FindString(rest))
	return symbolToken
}

// skipString skips a string, heredoc or sigil, starting at its delimiter.
func (s *scanner) skipString(interpolates bool, depth int) {
	rest := s.text[s.at:]
	end := cmp.Or(elixir.Closing[rest[:1]], rest[:1])
	if strings.HasPrefix(rest, `"""`) || strings.HasPrefix(rest, "'''") {
		end = rest[:3]
	}
	s.at += len(end)
	for braces := 0; s.at < len(s.text); {
		rest := s.text[s.at:]
		_, size := utf8.DecodeRuneInString(rest)
		switch {
		case rest[0] == '\\':
			size = min(2, len(rest))
		case braces == 0 && strings.HasPrefix(rest, end):
			s.at += len(end)
			return
		case braces == 0 && interpolates && strings.HasPrefix(rest, "#{"):
			braces, size = 1, 2
		case braces == 0:
		case rest[0] == '{':
			braces++
		case rest[0] == '}':
			braces--
		case rest[0] == '"' && depth < elixir.MaxDepth:
			s.skipString(true, depth+1)
			continue
		}
		s.at += size
	}
	s.unclosed = s.line
}
