// Package etf encodes and decodes the external term format, which Erlang and Elixir nodes use to exchange data. Its
// API is similar to that of encoding/json:
//
//	type Item struct {
//		SKU   string `etf:"sku"`
//		Price float64
//	}
//
//	data, err := etf.Marshal(Item{"a1", 2.5}) // %{sku: "a1", price: 2.5} in Elixir
//
//	var item Item
//	err = etf.Unmarshal(data, &item)
//
// # Everyday API
//
// Most programs only use these names:
//
//   - [Marshal] and [Unmarshal] list the supported types and the struct tags. [Convert] stores a term in another Go type.
//   - [Marshaler] and [Unmarshaler] let a type convert itself.
//   - [OK] unwraps {ok, Value} and {error, Reason}. [FieldErrors] reads a changeset from the resulting [Error].
//   - [Tuple], [List], [Map], [Keyword] and [Decimal] build arguments.
//   - [DisallowUnknownFields] makes decoding strict, and [Raw] postpones it. [WithErlangSyntax] is for Erlang callers.
//   - [AsJSON] and [AsTerm] tell in which form an event or a Presence has the types with a MarshalJSON method.
//   - [CheckMarshal] and [CheckUnmarshal] report types that may fail to convert or lose data. [UseFields] vouches for one.
//   - [Format] and [FormatElixir] print terms, [Equal] compares them, and [Plain] prepares them for encoding/json.
//
// # Low-level API
//
// Code that implements connections or tools uses the rest: [Encoder], [Decoder], [Reader], [Append], [AtomTable],
// [Identity], [RawList] and [Splice] for the wire format, [Specs] for typespecs, [ParseText] for Erlang syntax,
// [JSONObject] and [FromJSON] for payloads that go to browsers, and [KeyOf] for terms as map keys.
//
// # Terms
//
// Erlang values are called terms. Decoding into a variable of type any stores one of the following types. Package gen
// is part of the module ergo.services/ergo; to avoid importing it, use the aliases [Atom], [PID], [Ref] and [ProcessID].
//
//	Go type           Erlang term
//	int64, *big.Int   integer; *big.Int only if int64 is too small
//	float64           float
//	Atom              atom, a constant such as ok, true or nil
//	[]byte            binary; Elixir strings are binaries, see [Text]
//	BitString         binary with an incomplete last byte
//	Tuple             {a, b}
//	List              [a, b]; Erlang's "text" is a list of code points (charlist)
//	ImproperList      [a | b]
//	Map               #{k => v}
//	PID, Ref          process identifier, reference
//	Port              port identifier
//	Fun, Export       closure, reference to an exported function
//	Record            native record (OTP 29)
//
// # Untrusted data
//
// Invalid data results in an error rather than a panic. Lengths are checked against the size of the input before
// memory is allocated. Compressed terms, local terms and obsolete formats that nodes no longer exchange are not
// supported.
package etf
