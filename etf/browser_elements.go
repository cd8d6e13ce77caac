package etf

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// A jsonTable is a JSON array or object with a row for each element of a slice, array or map. Its keys are ints or strings.
type jsonTable map[any]any

// tableAt returns the table at a path in a JSON value, or an empty one.
func tableAt(shown any, path []any) jsonTable {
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
	if len(path) > 0 {
		return tableAt(rows[path[0]], path[1:])
	}
	return rows
}

// hasSameRows reports whether two tables differ at most in the order of their rows.
func (t jsonTable) hasSameRows(other jsonTable) bool {
	balance := make(map[string]int)
	for key, row := range t {
		if !reflect.DeepEqual(row, other[key]) {
			balance[fmt.Sprint(row)]++
			balance[fmt.Sprint(other[key])]--
		}
	}
	return len(t) == len(other) && !slices.ContainsFunc(slices.Collect(maps.Values(balance)), func(n int) bool { return n != 0 })
}

// findTables returns the paths of the tables for v in the JSON a. The JSON b is the result of clearing v, which empties
// those tables, unless v is an array.
func findTables(v reflect.Value, a, b any, path []any) (paths [][]any) {
	rows, others := tableAt(a, nil), tableAt(b, nil)
	_, isArray := a.([]any)
	isCleared := len(others) == 0 || isArray && v.Kind() == reflect.Array && !reflect.DeepEqual(a, b)
	if len(rows) == v.Len() && isCleared && (isArray || len(path) > 0) {
		return [][]any{path}
	}
	for key, row := range rows {
		paths = append(paths, findTables(v, row, others[key], append(slices.Clip(path), key))...)
	}
	return paths
}

// elementsOf returns the elements of the collection v, and the parts of its term that encode them. In a list, the keys are nil.
func elementsOf(v reflect.Value, term any) (values []reflect.Value, terms Map) {
	if list, _ := term.(List); (v.Kind() == reflect.Slice || v.Kind() == reflect.Array) && v.Len() == len(list) {
		for i := range list {
			values, terms = append(values, v.Index(i)), append(terms, Pair{Value: list[i]})
		}
	}
	if m, _ := term.(Map); v.Kind() == reflect.Map {
		byKey := make(map[string]reflect.Value)
		for key, value := range v.Seq2() {
			byKey[displayText(key.Interface())] = value
		}
		for _, pair := range m {
			values, terms = append(values, byKey[displayText(pair.Key)]), append(terms, pair)
		}
	}
	return values, terms
}

// rowsOf returns the key of each element's row. MarshalJSON may sort the elements, so an element gets the row that has most
// of its values, counting only values that no other row has. If two elements would get the same row, rowsOf returns the
// elements' positions and false.
func (t jsonTable) rowsOf(terms Map) (keys []any, isCertain bool) {
	var positions []any
	_, isArray := t[0]
	if terms[0].Key != nil && !isArray {
		for _, pair := range terms {
			keys = append(keys, displayText(pair.Key))
		}
		return keys, true
	}
	rowsWith := make(map[string][]any)
	for key, row := range t {
		for text := range textsOf([]any{key, row}) {
			rowsWith[text] = append(rowsWith[text], key)
		}
	}
	taken := make(map[any]bool)
	for i, pair := range terms {
		best, votes, seen := any(i), make(map[any]int), map[string]bool{"true": true, "false": true}
		var candidates []any
		for _, leaf := range leavesOf(Map{pair}) {
			if text, _ := scalarText(leaf); len(rowsWith[text]) == 1 && !seen[text] {
				seen[text], candidates = true, append(candidates, rowsWith[text][0])
				votes[rowsWith[text][0]]++
			}
		}
		for _, row := range candidates {
			if votes[row] > votes[best] {
				best = row
			}
		}
		positions, keys, taken[best] = append(positions, i), append(keys, best), true
	}
	if len(taken) < len(terms) {
		return positions, false
	}
	return keys, true
}

// filterElements filters a slice, an array or a map whose JSON is in the tables at the given paths. It returns false if the
// rows don't correspond to the elements.
//
// To take linear time, it makes each edit in all elements at once. It still judges each element by its own rows, because
// MarshalJSON may hide a field in only some of them.
func (p jsonPart) filterElements(term any, paths ...[]any) (any, bool) {
	values, terms := elementsOf(p.value, term)
	if len(values) == 0 || len(paths) == 0 || slices.Contains(values, reflect.Value{}) {
		return nil, false
	}
	tablesIn := func(shown any) (tables []jsonTable) {
		for _, path := range paths {
			tables = append(tables, tableAt(shown, path))
		}
		return tables
	}
	// The table with the largest rows comes first. It determines the order, and which keys count as the element's own.
	size := func(path []any) int { return len(fmt.Sprint(tableAt(p.scope, path))) }
	slices.SortFunc(paths, func(a, b []any) int { return cmp.Or(size(b)-size(a), cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))) })
	tables := tablesIn(p.scope)
	keys := make([][]any, len(tables))
	for n, t := range tables {
		var isCertain bool
		if keys[n], isCertain = t.rowsOf(terms); n == 0 && !isCertain {
			p.try = nil
		}
	}
	scopeOf := func(i int, tables []jsonTable) (scope []any) {
		for n, t := range tables {
			if row, ok := t[keys[n][i]]; ok {
				scope = append(scope, row, keys[n][i])
			}
		}
		return scope
	}
	all := p.inner(reflect.Value{}, "[]", editElements)
	try := memoized(func(e edit) (any, bool) {
		shown, elsewhere := all.try(e)
		edited := tablesIn(shown)
		if slices.EqualFunc(edited, tables, jsonTable.hasSameRows) {
			return tables, elsewhere || !reflect.DeepEqual(shown, p.scope) // sorting by a field doesn't show it
		}
		for _, spared := range []int{0, len(values) - 1} {
			if e.checkOthers && !elsewhere && len(values) > 1 {
				shown, _ := p.allButOne(spared == 0).try(edit{name: e.name, apply: e.apply})
				others := tablesIn(shown) // empty if MarshalJSON rejects the edit
				elsewhere = len(others[0]) > 0 && !reflect.DeepEqual(scopeOf(spared, others), scopeOf(spared, tables))
			}
		}
		return edited, elsewhere
	})
	list := make(List, len(values))
	for i, pair := range terms {
		scope := scopeOf(i, tables)
		if len(scope) < 2*len(tables) || pair.Key != nil && !textsOf(scope).contain(pair.Key) {
			return nil, false
		}
		elem := jsonPart{value: values[i], scope: scope, path: []any{0}, keepsJSON: true, dropped: p.dropped}
		if p.try != nil {
			elem.try = func(e edit) (any, bool) {
				edited, elsewhere := try(e)
				return scopeOf(i, edited.([]jsonTable)), elsewhere
			}
		}
		position, isArray := keys[0][i].(int)
		if !isArray {
			position = i
		}
		list[position] = elem.filterInner(pair.Value, scope[0])
		terms[i].Value = list[position]
	}
	if p.value.Kind() == reflect.Map {
		return terms, true
	}
	return list, true
}

// hasExtraValues reports whether term has a value more often than the JSON of a regrouped collection does, so that one
// occurrence is hidden. The name of a group stands for all of its elements. It is a key, or a value beside an array.
func hasExtraValues(term, shown any) bool {
	groups := make(map[string]bool)
	containsJSON(shown, func(x any) bool {
		object, _ := x.(map[string]any)
		hasArray := slices.ContainsFunc(slices.Collect(maps.Values(object)), func(v any) bool { _, ok := v.([]any); return ok })
		for key, value := range object {
			groups[key] = true
			switch value.(type) {
			case string, json.Number:
				groups[fmt.Sprint(value)] = groups[fmt.Sprint(value)] || hasArray
			}
		}
		return false
	})
	texts, used := textsOf(shown), make(jsonTexts)
	return slices.ContainsFunc(leavesOf(term), func(leaf any) bool {
		text, _ := scalarText(leaf)
		used[text]++
		return texts[text] > 0 && used[text] > texts[text] && (isBoolean(leaf) || !groups[text])
	})
}

// hasIgnoredField reports whether some field in term can be changed in all elements without changing the JSON.
func (p jsonPart) hasIgnoredField(term any) bool {
	if !p.canTry() {
		return false
	}
	whole := p
	p.try = memoized(func(e edit) (any, bool) { return nil, whole.isNoticed(e) }) // compare once, not for each element
	var isIgnored func(p jsonPart, term any) bool
	isIgnored = func(p jsonPart, term any) bool {
		if p = p.indirect(); p.try == nil || isNull(term) {
			return false
		}
		if !hasFields(term) || planOf(p.value.Type()).send != byKind {
			_, isNoticed := p.try(p.clearOrFill())
			return !isNoticed
		}
		if m, _ := term.(Map); p.value.Kind() == reflect.Struct {
			info, _ := structInfoOf(p.value.Type())
			return slices.ContainsFunc(m, func(pair Pair) bool {
				i := info.find(displayText(pair.Key))
				return i >= 0 && isIgnored(p.field(info.fields[i].index), pair.Value)
			})
		}
		values, terms := elementsOf(p.value, term)
		for i, v := range values {
			if v.IsValid() && isIgnored(p.inner(v, "[]", editElements), terms[i].Value) {
				return true
			}
		}
		return false
	}
	return isIgnored(p, term)
}

// allButOne returns the jsonPart for the elements of a collection, except for the first or the last one.
func (p jsonPart) allButOne(first bool) jsonPart {
	return p.inner(reflect.Value{}, fmt.Sprint("[] but ", first), func(v reflect.Value, apply func(reflect.Value)) {
		original, i := reflect.ValueOf(v.Interface()), v.Len()-1
		if first {
			i = min(i, 0)
		}
		switch editElements(v, apply); {
		case i < 0:
		case v.Kind() == reflect.Map:
			key := sortedKeys(v)[i]
			v.SetMapIndex(key, original.MapIndex(key))
		default:
			v.Index(i).Set(original.Index(i))
		}
	})
}

// editElements applies an edit to the elements of a collection, or to the value in a pointer or an interface. It edits
// copies, so that the original value doesn't change.
func editElements(v reflect.Value, apply func(reflect.Value)) {
	switch {
	case v.IsZero() && v.Kind() != reflect.Array:
	case v.Kind() == reflect.Pointer:
		v.Set(editedCopy(v.Elem(), apply).Addr())
	case v.Kind() == reflect.Interface:
		v.Set(editedCopy(v.Elem(), apply))
	case v.Kind() == reflect.Map:
		m := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			m.SetMapIndex(key, editedCopy(value, apply))
		}
		v.Set(m)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		fallthrough
	default:
		for i := range v.Len() {
			apply(v.Index(i))
		}
	}
}

func editedCopy(v reflect.Value, apply func(reflect.Value)) reflect.Value {
	edited := reflect.New(v.Type()).Elem()
	edited.Set(v)
	apply(edited)
	return edited
}
