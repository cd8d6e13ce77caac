package etf

import (
	"errors"
	"fmt"
)

// Keyword returns a keyword list, the usual way to pass options to an Elixir function. The arguments alternate
// between keys and values, as in package log/slog. A key is a string or an Atom. Order is preserved, and keys may
// be repeated:
//
//	etf.Keyword("limit", 10, "order_by", etf.Keyword("desc", etf.Atom("price"))) // [limit: 10, order_by: [desc: :price]]
//
// If a key has any other type or lacks a value, encoding the list fails.
//
// A Go map with string keys can't replace a keyword list. Its keys become strings, so opts[:limit] would be nil.
func Keyword(keysAndValues ...any) List {
	if len(keysAndValues)%2 != 0 {
		return List{invalidKeyword("the last key has no value")}
	}
	list := make(List, 0, len(keysAndValues)/2)
	for i := 0; i < len(keysAndValues); i += 2 {
		switch key := keysAndValues[i].(type) {
		case string:
			list = append(list, Tuple{Atom(key), keysAndValues[i+1]})
		case Atom:
			list = append(list, Tuple{key, keysAndValues[i+1]})
		default:
			return append(list, invalidKeyword(fmt.Sprintf("a key must be a string or an etf.Atom, not %T", key)))
		}
	}
	return list
}

// invalidKeyword is an error message that Keyword adds to the list if its arguments are invalid. Encoding the list then fails
// with that message.
type invalidKeyword string

func (why invalidKeyword) MarshalETF() (any, error) { return nil, errors.New(string(why)) }
