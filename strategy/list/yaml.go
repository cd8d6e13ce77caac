package list

import (
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"gonode/strategy"
)

// parseYAML returns the nodes in a YAML list, which may be the value of a single key. It returns nil unless the list
// consists entirely of valid nodes. The other parsers report the errors, and also accept text that YAML doesn't, such as
// tabs or an unquoted [::1]:9100.
func parseYAML(text string) []strategy.Node {
	if strings.Contains(text, "#{") { // YAML would skip an Erlang map as a comment
		return nil
	}
	dec := yaml.NewDecoder(strings.NewReader(text))
	var document yaml.Node
	if err := dec.Decode(&document); err != nil {
		return nil
	}
	if err := dec.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil
	}
	list := document.Content[0]
	if isHeading(list) {
		list = list.Content[1]
	}
	if list.Kind != yaml.SequenceNode || len(list.Content) > maxNodes {
		return nil
	}
	var nodes []strategy.Node
	for _, item := range list.Content {
		n := yamlNode(item)
		if check(n) != nil {
			return nil
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// isHeading reports whether n is a mapping with a single key, such as "nodes:". A JSON object doesn't count.
func isHeading(n *yaml.Node) bool {
	if n.Kind != yaml.MappingNode || n.Style == yaml.FlowStyle {
		return false
	}
	return len(n.Content) == 2 && field.MatchString(n.Content[0].Value+":")
}

// yamlNode converts a name, or a mapping with a name and an optional address. For other items, the result has no name.
func yamlNode(item *yaml.Node) strategy.Node {
	if item.Kind == yaml.ScalarNode {
		return strategy.Node{Name: item.Value}
	}
	if item.Kind != yaml.MappingNode {
		return strategy.Node{}
	}
	var n strategy.Node
	for pair := range slices.Chunk(item.Content, 2) {
		switch key, value := pair[0].Value, pair[1]; {
		case value.Kind != yaml.ScalarNode:
			return strategy.Node{}
		case key == "address" && value.ShortTag() == "!!null":
		case key == "address" && n.Address == "":
			n.Address = value.Value
		case (key == "name" || key == "node") && n.Name == "":
			n.Name = value.Value
		default: // an unknown or repeated key
			return strategy.Node{}
		}
	}
	return n
}
