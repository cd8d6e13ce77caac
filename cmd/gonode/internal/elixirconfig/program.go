package elixirconfig

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"gonode/internal/format/elixir"
	"gonode/internal/util/input"
	"gonode/internal/util/lazy"
)

// program reads Elixir source in one pass and evaluates what it can: literals, variables, and the operators and functions
// that are common in configuration files. Every other expression is Unknown, but its parts are still read, so topologies
// are found wherever they are. All branches of an if or case are read.
type program struct {
	scanner
	findings

	next    token
	end     int  // the offset at which the previous token ends
	depth   int  // the nesting depth of expressions
	inArgs  bool // true while reading arguments without parentheses, where a do block belongs to the outer call
	problem *input.LineError

	names    map[string]Value // variables, module attributes and aliases
	shadowed []binding        // previous entries of the names map, to restore at the end of a block
	used     []string         // the variables read so far; bindPattern rebinds those that turn out to be in a pattern

	// budget limits the total size of the values that are copied. Without it, repeating a = a ++ a would take
	// exponential time.
	budget int
}

type binding struct {
	name  string
	value Value
}

// precedence lists the binary operators. Those with higher numbers bind more tightly.
var precedence = map[string]int{
	"<-": 1, `\\`: 1, "when": 1, "::": 1, "=>": 3, "=": 4, "||": 5, "or": 5, "&&": 6, "and": 6,
	"==": 7, "!=": 7, "===": 7, "!==": 7, "=~": 7, "<": 7, ">": 7, "<=": 7, ">=": 7, "|>": 8, "in": 9, "not": 9,
	"++": 10, "--": 10, "<>": 10, "..": 10, "+": 11, "-": 11, "*": 12, "/": 12, "//": 12, "**": 12,
	"|||": 5, "&&&": 6, "<<<": 8, ">>>": 8, "~>": 8,
}

func (p *program) advance() token {
	t := p.next
	p.end = t.at + len(t.text)
	p.next = p.scan()
	return t
}

func (p *program) sees(symbols ...string) bool {
	return p.next.kind == symbolToken && slices.Contains(symbols, p.next.text)
}

func (p *program) accept(symbols ...string) bool {
	found := p.sees(symbols...)
	if found {
		p.advance()
	}
	return found
}

func (p *program) atEnd() bool { return p.next.kind == endOfText || p.sees(")", "]", "}", ">>", "end") }

// report records the first syntax error.
func (p *program) report(line int, problem string) {
	if p.problem == nil {
		p.problem = &input.LineError{Line: line, Problem: problem}
	}
}

func (p *program) close(open token, end string) {
	if !p.accept(end) {
		p.report(open.line, open.text+" has no matching "+end)
	}
}

// afford subtracts the size of values from the budget. It returns false if that exceeds the budget.
func (p *program) afford(values ...Value) bool {
	p.budget -= sizeOf(values)
	return p.budget >= 0
}

func (p *program) bind(name string, v Value) {
	p.shadowed = append(p.shadowed, binding{name, p.names[name]})
	p.names[name] = v
}

// bindPattern binds the variables in p.used[mark:] to unknown values, because they turned out to be part of a pattern.
func (p *program) bindPattern(mark int) {
	for _, name := range p.used[mark:] {
		p.bind(name, Value{})
	}
	p.used = p.used[:mark]
}

// leave exits a scope by undoing the bindings in p.shadowed[mark:].
func (p *program) leave(mark int) {
	for _, b := range slices.Backward(p.shadowed[mark:]) {
		p.names[b.name] = b.value
	}
	p.shadowed = p.shadowed[:mark]
}

func (p *program) lookUp(name string) Value {
	if v := p.names[name]; p.afford(v) {
		return v
	}
	return Value{}
}

// located returns v with its Source set to the text from the given token to the current position.
func (p *program) located(v Value, first token) Value {
	v.Source = p.text[first.at:max(first.at, p.end)]
	v.Line = first.line
	return v
}

// block reads statements up to a closing bracket or the keyword "end", and returns the result of each clause.
func (p *program) block() []Value {
	defer func(was bool) { p.inArgs = was }(p.inArgs)
	p.inArgs = false
	scope := len(p.shadowed)
	defer p.leave(scope)
	var results, last []Value
	for !p.atEnd() {
		mark := len(p.used)
		var statement []Value
		if !p.sees("->", "else", "rescue", "catch", "after", ";", ",") {
			statement = p.arguments()
		}
		isPattern := p.sees("->")
		switch {
		case p.accept("->", "else", "rescue", "catch", "after"):
			// The statement before "->" is a pattern, but the one before a keyword such as "else" is a clause's result.
			if !isPattern && statement != nil {
				last = statement[len(statement)-1:]
				mark = len(p.used)
			}
			results = append(results, last...)
			last = nil
			p.leave(scope)
			p.bindPattern(mark)
		case statement == nil:
			p.advance()
		default:
			last = statement[len(statement)-1:]
		}
	}
	return append(results, last...)
}

// items reads comma-separated expressions and pairs. The second result counts the trailing pairs, such as a: 1.
func (p *program) items() (all []Value, keywords int) {
	for isTail := false; !p.atEnd(); {
		switch {
		case p.next.kind == keyToken:
			all = append(all, p.pair())
			keywords++
		case isTail: // the tail of a list, as in [a | rest]
			all = append(all, p.expression(0).elements()...)
			keywords = 0
		default:
			all = append(all, p.expression(0))
			keywords = 0
		}
		isTail = p.sees("|")
		if !p.accept(",", "|") {
			break
		}
	}
	return all, keywords
}

// pair reads a key and its value, such as a: 1.
func (p *program) pair() Value {
	first := p.advance()
	key := p.literal(":" + strings.TrimSuffix(first.text, ":"))
	value := p.expression(0)
	return p.located(p.tuple(key, value), first)
}

// arguments reads the arguments of a call or the elements of a tuple. Trailing pairs are collected into one keyword list.
func (p *program) arguments() []Value {
	all, keywords := p.items()
	if keywords == 0 {
		return all
	}
	i := len(all) - keywords
	list := p.list(slices.Clone(all[i:]))
	list.Line = all[i].Line
	return append(all[:i], list)
}

// enclosed parses the contents of a pair of brackets with the read function, and consumes the closing bracket.
func (p *program) enclosed(open token, end string, read func() []Value) []Value {
	defer func(was bool) { p.inArgs = was }(p.inArgs)
	p.inArgs = false
	all := read()
	for !p.atEnd() {
		p.report(p.next.line, "a comma is missing, or the syntax is not supported")
		all = append(all, read()...)
	}
	p.close(open, end)
	return all
}

// elements reads the items of a list or map.
func (p *program) elements() []Value {
	all, _ := p.items()
	return all
}

// expression reads operands joined by operators whose precedence is higher than the argument.
func (p *program) expression(above int) Value {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > elixir.MaxDepth {
		p.report(p.advance().line, "expressions are nested too deeply")
		return Value{}
	}
	first := p.next
	mark := len(p.used)
	left := p.operand(nil)
	for p.seesOperator(above) {
		isVariable := p.isVariable(first)
		switch operator := p.advance().text; operator {
		case "=", "<-":
			left = p.matched(operator, mark)
			if isVariable && operator == "=" {
				p.bind(first.text, left)
			}
		case "not":
			p.accept("in")
			p.expression(precedence[operator])
			left = p.located(Value{}, first)
		case "|>":
			left = p.located(p.operand([]Value{left}), first)
		default:
			left = p.located(p.operate(operator, left, p.expression(precedence[operator])), first)
		}
	}
	return left
}

// seesOperator reports whether the next token is a binary operator whose precedence is higher than the argument.
func (p *program) seesOperator(above int) bool {
	if p.sees("not") && p.next.newLine { // it begins the next statement, and not "not in"
		return false
	}
	return p.next.kind == symbolToken && precedence[p.next.text] > above
}

// matched reads the right side of = or <-. It then binds the variables of the left side, which are in p.used[mark:].
func (p *program) matched(operator string, mark int) Value {
	pattern := slices.Clone(p.used[mark:])
	p.used = p.used[:mark]
	right := p.expression(precedence[operator] - 1)
	p.used = append(p.used[:mark], pattern...)
	p.bindPattern(mark)
	return right
}

// operand reads an expression without binary operators. If the operand follows |>, piped holds the value piped into it.
func (p *program) operand(piped []Value) Value {
	first := p.next
	if p.atEnd() {
		return p.located(Value{}, first)
	}
	v := p.primary(piped)
	// For a plain variable, keep the Source of the expression assigned to it, which says more than the variable's name.
	if !p.isVariable(first) || v.Source == "" {
		v = p.located(v, first)
	}
	for {
		switch open := p.next; {
		case !open.spaced && p.accept("["):
			key := p.enclosed(open, "]", p.arguments)
			v = p.function("Access.get", append([]Value{v}, key...))
		case !open.spaced && p.accept("("):
			p.enclosed(open, ")", p.arguments)
			v = Value{}
		case p.accept("."):
			if p.next.kind == nameToken {
				p.advance()
			}
			v = Value{}
		default:
			return v
		}
		v = p.located(v, first)
	}
}

// isVariable reports whether the given token is a name, and nothing has been read after it.
func (p *program) isVariable(first token) bool {
	return first.kind == nameToken && p.end == first.at+len(first.text)
}

func (p *program) primary(piped []Value) Value {
	t := p.advance()
	switch {
	case t.kind == literalToken:
		return p.literal(t.text)
	case t.kind == nameToken:
		return p.name(t, piped)
	}
	switch t.text {
	case "[":
		return p.list(p.enclosed(t, "]", p.elements))
	case "%{":
		return p.list(p.enclosed(t, "}", p.elements))
	case "{":
		return p.tuple(p.enclosed(t, "}", p.arguments)...)
	case "<<":
		p.enclosed(t, ">>", p.arguments)
	case "(":
		results := p.block()
		p.close(t, ")")
		return oneOrUnknown(results)
	case "fn", "do":
		p.block()
		p.close(t, "end")
	case "%": // a struct
		if p.next.kind == nameToken {
			p.advance()
		}
		p.expression(len(precedence))
	case "@":
		return p.attribute()
	case "&":
		p.expression(precedence["="])
	case "!", "not", "-", "+", "^":
		p.expression(len(precedence))
	}
	return Value{}
}

// attribute reads the use or the definition of a module attribute. The @ has already been consumed.
func (p *program) attribute() Value {
	if p.next.kind != nameToken {
		return Value{}
	}
	name := "@" + p.advance().text
	if !p.seesArgument() {
		return p.lookUp(name)
	}
	p.bind(name, oneOrUnknown(p.arguments()))
	return Value{}
}

func oneOrUnknown(values []Value) Value {
	if len(values) != 1 {
		return Value{}
	}
	return values[0]
}

// seesArgument reports whether the next token begins the arguments of a call without parentheses.
func (p *program) seesArgument() bool {
	switch {
	case !p.next.spaced, p.next.newLine, p.next.kind == endOfText:
		return false
	case p.next.kind != symbolToken:
		return true
	case p.sees("not"):
		return !strings.HasPrefix(p.text[p.at:], " in ")
	}
	return p.sees("[", "{", "%{", "%", "(", "<<", "@", "&", "!", "^", "fn")
}

// name reads a module, a variable or a call.
func (p *program) name(t token, args []Value) Value {
	name := p.expandAlias(t.text)
	if initial, _ := utf8.DecodeRuneInString(lastPart(name)); unicode.IsUpper(initial) {
		return p.module(name)
	}
	if name == "nil" || name == "true" || name == "false" {
		return Value{Kind: Atom, Text: name}
	}
	switch open := p.next; {
	case !open.spaced && p.accept("("):
		args = append(args, p.enclosed(open, ")", p.arguments)...)
	case p.seesArgument():
		was := p.inArgs
		p.inArgs = true
		args = append(args, p.arguments()...)
		p.inArgs = was
	case args == nil && !p.seesDoBlock():
		p.used = append(p.used, name)
		return p.lookUp(name)
	}
	if p.seesDoBlock() {
		open := p.advance()
		defer p.close(open, "end")
		return p.branches(p.block())
	}
	return p.function(name, args)
}

// expandAlias returns a name with the full name of its module, but without the prefix "Elixir.".
func (p *program) expandAlias(name string) string {
	name = strings.TrimPrefix(name, "Elixir.")
	head, _, _ := strings.Cut(name, ".")
	if full := p.lookUp("alias " + head); full.Kind == Module {
		return full.Text + name[len(head):]
	}
	return name
}

// seesDoBlock reports whether the next token begins a do block that belongs to the current call.
func (p *program) seesDoBlock() bool { return !p.inArgs && p.sees("do") }

// module returns the Module value for name. For the form Cluster.Strategy.{Epmd, Gossip}, it returns a list of modules.
func (p *program) module(name string) Value {
	if !strings.HasPrefix(p.text[p.end:], ".{") {
		return Value{Kind: Module, Text: name}
	}
	p.advance()
	all := p.enclosed(p.advance(), "}", p.arguments)
	for i := range all {
		if p.afford(Value{Text: name}) {
			all[i].Text = name + "." + all[i].Text
		}
	}
	return container(List, all...)
}

func (p *program) branches(results []Value) Value {
	if !p.afford(results...) {
		return Value{}
	}
	return oneOf(results...)
}

var (
	interpolation = lazy.Regexp(`#\{@?\w+\}`)
	needsEscape   = lazy.Regexp(`[^-\w.,=@:]`)
)

// canInterpolate reports whether the text of v can be inserted into the source of a literal as it is.
func canInterpolate(v Value) bool {
	return v.isScalar() && !v.Is("nil") && !needsEscape().MatchString(v.Text)
}

// literal evaluates a literal, and interpolates the variables whose values are known.
func (p *program) literal(text string) Value {
	env := ""
	v := literal(interpolation().ReplaceAllStringFunc(text, func(part string) string {
		v := p.lookUp(part[2 : len(part)-1])
		if !canInterpolate(v) || !p.afford(Value{Env: env}) {
			return part
		}
		env = joinEnv(env, v.Env)
		return v.Text
	}))
	if v.Kind != Unknown {
		v.Env = env
	}
	return v
}
