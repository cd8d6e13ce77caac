package etf

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
)

// A jsonTable is a JSON array or object with a row for each element of a slice, array or map. Its keys are ints or strings.
type jsonTable map[any]any

// tableOf returns the rows of a JSON array or object. Other values have none.
func tableOf(shown any) jsonTable {
	rows := make(jsonTable)
	switch x := shown.(type) {
	case []any:
		for i, row := range x {
			rows[i] = row
		}
	case map[string]any:
		for key, row := range x {
			rows[key] = row
		}
	}
	return rows
}

// hasRowForEach reports whether the JSON of the collection v has the same shape and length as its term.
func hasRowForEach(v reflect.Value, term, shown any) bool {
	if v.Kind() == reflect.Map {
		m, isMap := term.(Map)
		object, isObject := shown.(map[string]any)
		return v.Type().Key().Kind() == reflect.String && isMap && isObject && len(object) == len(m)
	}
	list, _ := term.(List)
	array, _ := shown.([]any)
	return len(list) > 0 && len(list) == len(array)
}

func isSequence(v reflect.Value) bool { return v.Kind() == reflect.Slice || v.Kind() == reflect.Array }

// elements returns the elements of a collection, and the parts of its term that encode them. In a list, the keys are nil.
// An element is tried in a collection that has no others, so that a trial is quick and the order doesn't matter.
func (p jsonPart) elements(term any) (elems []jsonPart, terms Map) {
	v := p.value
	p.isStrict = true
	if list, _ := term.(List); isSequence(v) && v.Len() == len(list) {
		for i := range list {
			terms = append(terms, Pair{Value: list[i]})
			elems = append(elems, p.inner(v.Index(i), "[]", func(other reflect.Value) reflect.Value {
				if v.Kind() == reflect.Slice {
					return reflect.Append(reflect.Zero(v.Type()), other)
				}
				array := copyOf(v)
				array.Index(i).Set(other)
				return array
			}))
		}
	}
	if m, _ := term.(Map); v.Kind() == reflect.Map {
		keys := make(map[string]reflect.Value)
		for _, key := range v.MapKeys() {
			keys[displayText(key.Interface())] = key
		}
		for _, pair := range m {
			key, ok := keys[displayText(pair.Key)]
			if !ok {
				return nil, nil
			}
			terms = append(terms, pair)
			elems = append(elems, p.inner(v.MapIndex(key), "[]", func(other reflect.Value) reflect.Value {
				single := reflect.MakeMap(v.Type())
				single.SetMapIndex(key, other)
				return single
			}))
		}
	}
	return elems, terms
}

// rowsOf returns the key of each element's row. MarshalJSON may sort the elements, so an element is recognized by the values
// that only one row has. If two elements would get the same row, rowsOf returns their positions.
func (t jsonTable) rowsOf(terms Map) (keys []any) {
	if _, isArray := t[0]; terms[0].Key != nil && !isArray {
		for _, pair := range terms {
			keys = append(keys, displayText(pair.Key))
		}
		return keys
	}
	rowsWith := make(map[string][]any)
	for key, row := range t {
		for text := range textsOf([]any{key, row}) {
			rowsWith[text] = append(rowsWith[text], key)
		}
	}
	var positions []any
	taken := make(map[any]bool)
	for i, pair := range terms {
		best, votes := any(i), make(map[any]int)
		for _, leaf := range leavesOf(Map{pair}) {
			text := plainText(leaf)
			if text == "" || len(rowsWith[text]) != 1 {
				continue
			}
			row := rowsWith[text][0]
			votes[row]++
			if votes[row] > votes[best] {
				best = row
			}
		}
		taken[best] = true
		keys = append(keys, best)
		positions = append(positions, i)
	}
	if len(taken) < len(terms) {
		return positions
	}
	return keys
}

// filterMovedElements filters a collection that has no key of its own. Its JSON is a table that is cleared with it.
func (p jsonPart) filterMovedElements(term, shown any) any {
	var tables []any
	members := slices.DeleteFunc(partsOf(shown), func(m jsonMember) bool { return m.key == "" })
	if _, isArray := shown.([]any); isArray && hasRow[map[string]any](shown) {
		members = append(members, jsonMember{value: shown})
	}
	for _, m := range members {
		isCleared := func(changed any) bool { return p.value.Kind() == reflect.Array || reflect.DeepEqual(changed, m.value) }
		if len(tableOf(m.value)) == p.value.Len() && p.changesAt(m.key, isCleared) {
			tables = append(tables, m.value)
		}
	}
	if len(tables) > 1 { // no single column of values can stand for the elements
		tables = slices.DeleteFunc(tables, func(table any) bool { return !hasRow[map[string]any](table) })
	}
	if len(tables) == 0 {
		return nil
	}
	table := slices.MaxFunc(tables, func(a, b any) int {
		x, y := fmt.Sprint(a), fmt.Sprint(b)
		return cmp.Or(len(x)-len(y), cmp.Compare(x, y))
	})
	if !hasRow[map[string]any](table) && !hasRowForEach(p.value, term, table) {
		return table // such as the prices of a slice's elements by name, or the names of a map's elements
	}
	return p.filterElements(term, table)
}

// hasRow reports whether a JSON array or object has a row of type T.
func hasRow[T any](shown any) bool {
	for _, row := range tableOf(shown) {
		if _, ok := row.(T); ok {
			return true
		}
	}
	return false
}

// filterElements filters a slice, an array or a map. It judges each element by its own row, because MarshalJSON may hide a
// field in only some of them. It returns nil if the rows don't correspond to the elements.
func (p jsonPart) filterElements(term, shown any) any {
	elems, terms := p.elements(term)
	if len(elems) == 0 {
		return nil
	}
	table := tableOf(shown)
	list := make(List, len(elems))
	for i, key := range table.rowsOf(terms) {
		row, ok := table[key]
		hidesKey := terms[i].Key != nil && !textsOf([]any{key, row}).contain(terms[i].Key)
		if !ok || hidesKey {
			return nil
		}
		if name, ok := key.(string); ok {
			elems[i].key = name
		}
		terms[i].Value = elems[i].filterInner(terms[i].Value, row)
		position, isArray := key.(int)
		if !isArray {
			position = i
		}
		list[position] = terms[i].Value
	}
	if p.value.Kind() == reflect.Map {
		return terms
	}
	return list
}

// hasExtraValues reports whether term has a value more often than the JSON of a regrouped collection does, so that one
// occurrence is hidden. The name of a group stands for all of its elements. It is a key, or a value beside an array.
func hasExtraValues(term, shown any) bool {
	groups := make(map[string]bool)
	for _, m := range partsOf(shown) {
		object, _ := m.value.(map[string]any)
		hasArray := hasRow[[]any](object)
		for key, value := range object {
			groups[key] = true
			if hasArray && len(tableOf(value)) == 0 {
				groups[fmt.Sprint(value)] = true
			}
		}
	}
	texts := textsOf(shown)
	used := make(jsonTexts)
	return slices.ContainsFunc(leavesOf(term), func(leaf any) bool {
		text, _ := scalarText(leaf)
		used[text]++
		isGroup := groups[text] && !isBoolean(leaf)
		return !isGroup && texts[text] > 0 && used[text] > texts[text]
	})
}

// hasIgnoredField reports whether some field in term can be changed without changing the JSON.
func (p jsonPart) hasIgnoredField(term any) bool {
	p = p.indirect()
	if isNull(term) {
		return false
	}
	if !hasFields(term) || planOf(p.value.Type()).send != byKind {
		return p.isIgnored()
	}
	if m, _ := term.(Map); p.value.Kind() == reflect.Struct {
		info, _ := structInfoOf(p.value.Type())
		return slices.ContainsFunc(m, func(pair Pair) bool {
			i := info.find(displayText(pair.Key))
			return i >= 0 && p.field(info.fields[i].goName, info.fields[i].index).hasIgnoredField(pair.Value)
		})
	}
	elems, terms := p.elements(term)
	for i, elem := range elems {
		if elem.hasIgnoredField(terms[i].Value) {
			return true
		}
	}
	return false
}
