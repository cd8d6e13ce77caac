package service

import (
	"reflect"

	"gonode/strategy"
)

// fieldID identifies an exported field of a topology's strategy.
type fieldID struct {
	topology string
	strategy reflect.Type
	name     string
}

// watchedField is a field that Program.Configure may change, together with the same field of a twin that it can't reach.
type watchedField struct {
	id          fieldID
	value, twin reflect.Value
}

// fieldEdit is a change that Program.Configure has made to a field.
type fieldEdit struct {
	id       fieldID
	value    reflect.Value
	isAppend bool // value holds the items that were added to a list, so a reload can still change the other items
}

// watchFields pairs each field of sources with the same field of twins, a second set of sources created from the same
// configuration. It skips fields whose values already differ, which is always the case for functions.
func watchFields(sources, twins []strategy.Source) []watchedField {
	var watched []watchedField
	for i, s := range sources {
		twinFields := exportedFields(twins[i])
		for id, value := range exportedFields(s) {
			f := watchedField{id: id, value: value, twin: twinFields[id]}
			if f.twin.IsValid() && f.equalsTwin() {
				watched = append(watched, f)
			}
		}
	}
	return watched
}

func (f watchedField) equalsTwin() bool {
	return reflect.DeepEqual(f.value.Interface(), f.twin.Interface())
}

// edit returns the change that turns the twin into the field's current value.
func (f watchedField) edit() fieldEdit {
	value := reflect.New(f.value.Type()).Elem()
	value.Set(f.value)
	if f.hasAppendedItems() {
		return fieldEdit{id: f.id, value: value.Slice(f.twin.Len(), value.Len()), isAppend: true}
	}
	return fieldEdit{id: f.id, value: value}
}

// hasAppendedItems reports whether the field is a list that has kept its items and gained more.
func (f watchedField) hasAppendedItems() bool {
	if f.value.Kind() != reflect.Slice || f.value.Len() <= f.twin.Len() {
		return false
	}
	kept := f.twin.Len()
	return kept == 0 || reflect.DeepEqual(f.value.Slice(0, kept).Interface(), f.twin.Interface())
}

// findEdits returns the changes to fields since watchFields.
func findEdits(fields []watchedField) []fieldEdit {
	var edits []fieldEdit
	for _, f := range fields {
		if !f.equalsTwin() {
			edits = append(edits, f.edit())
		}
	}
	return edits
}

// apply changes the field in s, unless s is another topology or has another kind of strategy.
func (e fieldEdit) apply(s strategy.Source) {
	field, ok := exportedFields(s)[e.id]
	if !ok {
		return
	}
	if e.isAppend {
		field.Set(reflect.AppendSlice(field, e.value))
	} else {
		field.Set(e.value)
	}
}

// exportedFields returns the fields of a strategy that can be set. It has none unless it is a pointer to a struct.
func exportedFields(s strategy.Source) map[fieldID]reflect.Value {
	v := reflect.Indirect(reflect.ValueOf(s.Strategy))
	if v.Kind() != reflect.Struct {
		return nil
	}
	fields := make(map[fieldID]reflect.Value)
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.Anonymous {
			continue // its fields are listed separately
		}
		if value, err := v.FieldByIndexErr(f.Index); err == nil && value.CanSet() {
			fields[fieldID{topology: s.Name, strategy: v.Type(), name: f.Name}] = value
		}
	}
	return fields
}
