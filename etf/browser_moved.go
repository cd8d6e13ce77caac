package etf

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A trial compares the JSON with a part to the JSON after the part was cleared, or filled if it is empty.
type trial struct {
	with, without any
	changed       map[string][]any // for each key at any depth, the values under it that are different without the part
}

func (p jsonPart) try() *trial {
	t := p.trial
	if t.changed == nil {
		other := reflect.New(p.value.Type()).Elem()
		if isEmpty(p.value) {
			fill(other)
		}
		*t = trial{with: p.jsonWith(p.value), without: p.jsonWith(other), changed: make(map[string][]any)}
		t.changed[""] = t.compare(t.with, t.without)
	}
	return t
}

// compare returns the parts of the JSON a that are different in the JSON b, and records them under their keys.
func (t *trial) compare(a, b any) (parts []any) {
	if reflect.DeepEqual(a, b) {
		return nil
	}
	rows, others := tableOf(a), tableOf(b)
	for key, row := range rows {
		other, hasOther := others[key]
		changed := t.compare(row, other)
		if name, ok := key.(string); ok {
			t.changed[name] = append(t.changed[name], changed...)
		}
		if !hasOther {
			changed = []any{key, row}
		}
		parts = append(parts, changed...)
	}
	_, isArray := a.([]any)
	isResized := isArray && len(rows) != len(others)
	if reflect.TypeOf(a) != reflect.TypeOf(b) || len(others) == 0 || isResized {
		return []any{a}
	}
	return parts
}

// ask returns the result of check. To save trials, it holds for the corresponding parts of a collection's other elements.
func (p jsonPart) ask(subject string, check func(*trial) bool) bool {
	if p.jsonWith == nil {
		return false
	}
	q := p.path + " " + strconv.FormatBool(isEmpty(p.value)) + " " + subject
	if _, isKnown := p.findings[q]; !isKnown {
		p.findings[q] = check(p.try())
	}
	return p.findings[q]
}

// isIgnored reports whether the JSON is known not to depend on p.value.
func (p jsonPart) isIgnored() bool {
	return p.ask("is ignored", func(t *trial) bool { return t.with != nil && reflect.DeepEqual(t.with, t.without) })
}

// changesAt reports whether matches accepts what changes with p.value under a key.
func (p jsonPart) changesAt(key string, matches func(shown any) bool) bool {
	return p.ask("changes "+key, func(t *trial) bool {
		changed := t.changed[key]
		return len(changed) > 0 && (matches(changed) || slices.ContainsFunc(changed, matches))
	})
}

// filterMoved filters a field that has no key of its own in the JSON. Finding its value there isn't enough, because another
// field may have the same value. It must be in a part that changes with the field. The result is nil if the field may not be sent.
func (p jsonPart) filterMoved(term, shown any) any {
	inner := p.indirect()
	_, isObject := shown.(map[string]any)
	m, isMap := term.(Map)
	switch {
	case p.jsonWith == nil:
	case p.isStrict && !hasFields(term):
		if p.hasValueIn(term, shown) {
			return term
		}
	case !p.isStrict && (!p.canTry() || p.isIgnored()):
	case !p.isStrict && isEmpty(p.value) && isObject: // it was omitted only because it is empty
		return term
	case !hasFields(term):
		if p.isShown(term, shown) && p.isShown(term, p.try().changed[""]) {
			return term
		}
	case p.isIn(shown) && !p.isIgnored():
		return term
	case planOf(inner.value.Type()).send != byKind:
	case isMap && inner.value.Kind() == reflect.Struct:
		inner.isStrict = inner.isStrict || !textsOf(shown).contain(term)
		if m = inner.filterFields(m, p.movedBooleans(shown), []any{shown}); len(m) > 0 {
			return m
		}
	case isSequence(inner.value), inner.value.Kind() == reflect.Map:
		return inner.filterMovedElements(term, shown)
	}
	return nil
}

// hasValueIn reports whether the JSON contains the value of a field, under a key that changes with the field.
func (p jsonPart) hasValueIn(term, shown any) bool {
	if isBoolean(term) { // a flag that only decides what the JSON shows looks the same as one that is shown
		return false
	}
	matches := p.matcher(term)
	for _, m := range partsOf(shown) {
		if m.key != "" && matches(m.value) && p.changesAt(m.key, matches) {
			return true
		}
	}
	onlyAddsKey := func(t *trial) bool { return len(t.changed[""]) == 0 } // as with omitempty
	isOmitted := isEmpty(p.value) && p.ask("only adds a key", onlyAddsKey)
	isRowKey := p.key != "" && matches(p.key)
	return (isOmitted || isRowKey) && !p.isIgnored()
}

// matcher returns a function that reports whether a part of the JSON is p.value, or contains it as text.
func (p jsonPart) matcher(term any) func(shown any) bool {
	if t, ok := p.indirect().value.Interface().(time.Time); ok {
		forms := []any{t.Format(time.RFC3339Nano), t.Format(time.RFC3339), t.UTC().Format(time.RFC3339),
			json.Number(fmt.Sprint(t.Unix())), json.Number(fmt.Sprint(t.UnixMilli()))}
		return func(shown any) bool { return slices.Contains(forms, shown) }
	}
	own, err := jsonOf(p.value)
	text := plainText(term)
	hasText := text != "" || !isEmpty(p.value)
	return func(shown any) bool {
		if err == nil && reflect.DeepEqual(own, shown) {
			return true
		}
		_, isObject := shown.(map[string]any)
		return hasText && !isObject && strings.Contains(fmt.Sprint(shown), text) && textsOf(shown).contain(term)
	}
}

// movedBooleans returns the booleans in the objects to which a struct was moved. They can only be recognized by their keys.
func (p jsonPart) movedBooleans(shown any) map[string]any {
	booleans := make(map[string]any)
	for _, m := range partsOf(shown) {
		if object, ok := m.value.(map[string]any); ok && m.key != "" && p.changesAt(m.key, func(any) bool { return true }) {
			maps.Copy(booleans, object)
		}
	}
	maps.DeleteFunc(booleans, func(_ string, value any) bool { return value != any(true) && value != any(false) })
	return booleans
}

// plainText returns the text of a string or an integer, and "" for any other term.
func plainText(term any) string {
	if n, ok := term.(int64); ok {
		return strconv.FormatInt(n, 10)
	}
	text, _ := term.([]byte)
	return string(text)
}
