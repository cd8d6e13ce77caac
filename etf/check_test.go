package etf

import (
	"database/sql"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCheckType(t *testing.T) {
	type node struct {
		Name     string
		Children []*node
	}
	type good struct {
		At       *time.Time `etf:",date"`
		Price    *string    `etf:",decimal"`
		Comment  sql.NullString
		Tree     node
		Anything any
		Err      error
		Ignored  chan int `etf:"-"`
	}
	require.NoError(t, CheckType(reflect.TypeFor[good]()))
	require.NoError(t, CheckType(reflect.TypeFor[any]()))
	for want, bad := range map[string]any{
		"jobs: chan int can't be encoded":     struct{ Jobs []chan int }{},
		"inner.done: func() can't be encoded": struct{ Inner struct{ Done func() } }{},
		"decimal": struct {
			Price bool `etf:",decimal"`
		}{},
		"colour": struct {
			Name string `etf:",colour"`
		}{},
	} {
		require.ErrorContains(t, CheckType(reflect.TypeOf(bad)), want)
	}
}

type (
	auditTrail    struct{ CreatedBy string }
	pageCursor    struct{ ID int }
	PageCursor    = pageCursor
	pageOf[T any] struct {
		PageCursor
		Items []T
	}
	ownPageOf[T any] struct {
		PageCursor
		Items []T
	}
	cursorOf[T any] struct {
		PageCursor
		Cache []T `etf:"-"`
	}
)

func (c pageCursor) MarshalETF() (any, error)     { return c.ID, nil }
func (c *pageCursor) UnmarshalETF(term any) error { return Convert(term, &c.ID) }

func (p ownPageOf[T]) MarshalETF() (any, error)     { return p.Items, nil }
func (p *ownPageOf[T]) UnmarshalETF(term any) error { return Convert(term, &p.Items) }

func TestChecksReportFieldsLostByEmbedding(t *testing.T) {
	type tagged struct {
		auditTrail `etf:"audit"`
		Total      int
	}
	type ignored struct {
		auditTrail `etf:"-"`
		Total      int
	}
	type flattened struct {
		auditTrail `json:"audit"`
		Total      int
	}
	type withMethod struct {
		pageCursor
		Total int
	}
	type besideMethod struct {
		PageCursor
		auditTrail
	}
	ada, cursor := auditTrail{"ada"}, pageCursor{7}
	for _, test := range []struct {
		value         any
		sent, problem string
	}{
		{tagged{ada, 5}, "#{total => 5}", "omits the embedded etf.auditTrail"},
		{[]struct{ tagged }{{tagged{ada, 5}}}, "[#{total => 5}]", "omits the embedded etf.auditTrail"},
		{withMethod{cursor, 5}, "#{total => 5}", "omits the embedded etf.pageCursor"},
		{pageOf[int]{cursor, []int{1}}, "7", "omits Items"},
		{&pageOf[int]{cursor, []int{1}}, "7", "omits Items"},
		{besideMethod{cursor, ada}, "7", "omits auditTrail"},
		{ignored{ada, 5}, "#{total => 5}", ""},
		{flattened{ada, 5}, `#{created_by => <<"ada">>,total => 5}`, ""},
		{ownPageOf[int]{cursor, []int{1000}}, "[1000]", ""},
		{cursorOf[int]{cursor, nil}, "7", ""},
	} {
		typ := reflect.TypeOf(test.value)
		require.Equal(t, test.sent, Format(test.value), typ)
		require.NoError(t, CheckType(typ), typ)
		for _, err := range []error{CheckMarshal(typ), CheckUnmarshal(typ)} {
			if test.problem == "" {
				require.NoError(t, err, typ)
			} else {
				require.ErrorContains(t, err, test.problem, typ)
			}
		}
	}
}
