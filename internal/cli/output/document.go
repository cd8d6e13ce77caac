package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"gonode/etf"
	"gonode/internal/format/termjson"
)

// Version is the value of "v" in JSON. It changes when a field is removed or changes its meaning, but not when one is
// added.
const Version = 1

// writeDocument prints a value as JSON, YAML or an Erlang term. The value's JSON encoding must be an object.
func writeDocument(p Printer, value any) error {
	text, err := encode(value)
	if err == nil {
		switch p.Format {
		case YAML:
			text, err = toYAML(text)
		case Erl:
			text, err = toErlang(text)
		}
	}
	if err != nil {
		return fmt.Errorf("encode the output: %w", err)
	}
	return Write(p.W, string(text))
}

// encode returns value as a JSON object on one line, with the version as its first field.
func encode(value any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(value); err != nil {
		return nil, err
	}
	members, isObject := bytes.CutPrefix(b.Bytes(), []byte("{"))
	if !isObject {
		return nil, fmt.Errorf("%T is not a JSON object", value)
	}
	text := fmt.Appendf(nil, `{"v":%d`, Version)
	if members[0] != '}' {
		text = append(text, ',')
	}
	return append(text, members...), nil
}

// toYAML converts JSON to a YAML document, and preserves the order of fields.
func toYAML(text []byte) ([]byte, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	clearStyle(&doc)
	b := bytes.NewBufferString("---\n")
	enc := yaml.NewEncoder(b)
	enc.SetIndent(2)
	if err := enc.Encode(&doc); err != nil {
		return nil, err
	}
	return b.Bytes(), enc.Close()
}

// YAMLString formats a string as YAML on one line. It adds quotes if YAML would otherwise misread the string, whether it
// stands alone or in a list such as [a, b].
func YAMLString(text string) string {
	item := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: strings.ToValidUTF8(text, "\ufffd")}
	list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle, Content: []*yaml.Node{item}}
	if plain, _ := yaml.Marshal(list); string(plain) == "["+text+"]\n" {
		return text
	}
	item.Style = yaml.DoubleQuotedStyle
	quoted, _ := yaml.Marshal(item) // valid UTF-8 can always be encoded
	return strings.TrimSuffix(string(quoted), "\n")
}

// clearStyle replaces JSON's brackets and quotes with YAML's default style.
func clearStyle(n *yaml.Node) {
	n.Style = 0
	for _, child := range n.Content {
		clearStyle(child)
	}
}

// toErlang converts JSON to an Erlang term followed by a period. Field names become atoms.
func toErlang(text []byte) ([]byte, error) {
	term, err := termjson.ParseAtoms(text)
	if err != nil {
		return nil, err
	}
	return []byte(etf.Format(term) + ".\n"), nil
}
