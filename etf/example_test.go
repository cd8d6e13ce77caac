package etf_test

import (
	"fmt"

	"gonode/etf"
)

func Example() {
	type Item struct {
		SKU   string `etf:"sku"`
		Price float64
	}
	type Order struct {
		_     struct{} `etf:"struct=Shop.Order"` // encodes as the Elixir struct %Shop.Order{}
		ID    int
		Items []Item
	}
	data, err := etf.Marshal(Order{ID: 7, Items: []Item{{"a1", 2.5}}})
	if err != nil {
		fmt.Println(err)
		return
	}

	var order Order
	err = etf.Unmarshal(data, &order)
	fmt.Println(order.ID, order.Items, err)

	var term any // the term that Erlang receives
	err = etf.Unmarshal(data, &term)
	fmt.Println(term, err)
	// Output:
	// 7 [{a1 2.5}] <nil>
	// #{'__struct__' => 'Elixir.Shop.Order',id => 7,items => [#{sku => <<"a1">>,price => 2.5}]} <nil>
}

func ExampleReader() {
	// A distribution frame contains several terms without a version byte.
	frame := []byte("h\x02R\x00a\x07" + "w\x02hi")
	var r etf.Reader
	r.Begin(&etf.Decoder{Atoms: []any{etf.Atom("send")}}, frame)
	fmt.Println(r.Term(), r.Atom(), r.Err())
	fmt.Println(r.Term(), r.Err())
	// Output:
	// {send,7} 'hi' <nil>
	// <nil> etf: invalid term at byte 10: 1 bytes wanted, 0 left
}

func ExampleConvert() {
	term, err := etf.ParseText(`#{name => "Ada", tags => [a, <<"b">>], user => #{age => 300}}`)
	if err != nil {
		fmt.Println(err)
		return
	}
	var v struct {
		Name string
		Tags []string
		User struct{ Age uint8 }
	}
	err = etf.Convert(term, &v)
	fmt.Println(v.Name, v.Tags)
	fmt.Println(err)
	// Output:
	// Ada [a b]
	// etf: user.age: 300 doesn't fit uint8
}

func ExampleParseText() {
	term, err := etf.ParseText(`{gen_tcp, connect, ["localhost", 80, [binary, {active, false}]]}. % a call`)
	fmt.Println(term, err)
	_, err = etf.ParseText(`{ok, Value}`)
	fmt.Println(err)
	// Output:
	// {gen_tcp,connect,["localhost",80,[binary,{active,false}]]} <nil>
	// etf: syntax error at byte 5: Value is a variable; write 'Value' for an atom, 'Elixir.Value' for an Elixir module
}

func ExampleText() {
	term, _ := etf.ParseText(`["a", [98, <<"c">>] | <<"d">>]`)
	s, ok := etf.Text(term)
	fmt.Println(s, ok)
	// Output: abcd true
}

func ExampleKeyword() {
	// The options for Shop.Catalog.list_products/1. Pass them to Node.RPC as the last argument.
	opts := etf.Keyword("limit", 10, "order_by", etf.Keyword("desc", etf.Atom("price")))
	fmt.Println(etf.FormatElixir(opts, 100))
	// Output: [limit: 10, order_by: [desc: :price]]
}

// An Ecto.Enum is an atom in Elixir. It decodes into a string, and the "atom" option encodes the string as an atom.
func Example_ectoEnum() {
	type Product struct {
		Status string `etf:",atom"`
	}
	fmt.Println(etf.FormatElixir(Product{Status: "draft"}, 100))
	// Output: %{status: :draft}
}

func ExampleFieldErrors() {
	// This is what a Phoenix context function returns for invalid input.
	result, _ := etf.ParseText(`{error, #{'__struct__' => 'Elixir.Ecto.Changeset', errors => [
		{name, {<<"can't be blank">>, [{validation, required}]}},
		{price, {<<"must be greater than %{number}">>, [{number, 0}]}}]}}`)

	err := etf.Convert(result, etf.OK(nil)) // etf.OK works the same way with Node.RPC
	fmt.Println(err)
	fmt.Println(etf.FieldErrors(err)["price"])
	// Output:
	// invalid changeset: name can't be blank; price must be greater than 0
	// [must be greater than 0]
}
