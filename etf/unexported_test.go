package etf

import (
	"bytes"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// session is stored in a database column, encoded in the external term format.
type session struct {
	User  string
	dirty bool
}

func (s session) Value() (driver.Value, error) { return Marshal(s) }

// viaTerm has a MarshalJSON method that calls Convert.
type viaTerm struct {
	User  string
	dirty bool
}

func (v viaTerm) MarshalJSON() ([]byte, error) {
	var object map[string]any
	if err := Convert(v, &object); err != nil {
		return nil, err
	}
	return json.Marshal(object)
}
func (v *viaTerm) UnmarshalJSON([]byte) error { return nil }

// letter has a MarshalBinary method that calls Marshal recursively, and then appends an unexported field to the output.
type letter struct {
	User string
	seal byte
}

type letterBox struct{ Letter letter }

func (l letter) Value() (driver.Value, error) { return l.MarshalBinary() }
func (l letter) MarshalBinary() ([]byte, error) {
	data, err := Marshal(letterBox{l})
	return append(data, l.seal), err
}

// lateSpan is like span, but this package first sees it during a call to trip.Value.
type lateSpan struct{ span }

type trip struct{ Days int }

func (trip) Value() (driver.Value, error) { return Marshal(lateSpan{}) }

// Methods such as MarshalJSON and Value may themselves call this package.
func TestCustomMarshalersMayCallMarshal(t *testing.T) {
	var wg sync.WaitGroup
	errs := make([]error, 8)
	for i := range errs {
		wg.Go(func() {
			for range 20 {
				for _, in := range []any{letterBox{letter{"a", 0}}, session{"a", true}, viaTerm{"a", true}} {
					if _, err := Marshal(in); err != nil {
						errs[i] = err
					}
				}
				if _, err := Marshal(letter{"a", 1}); err == nil {
					errs[i] = fmt.Errorf("goroutine %d has sent a letter without its seal", i)
				}
			}
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}

	stored, err := session{"a", true}.Value()
	require.NoError(t, err)
	var s session
	require.NoError(t, Unmarshal(stored.([]byte), &s))
	require.Equal(t, session{User: "a"}, s)
	var v viaTerm
	require.NoError(t, unmarshalText(t, `#{user => <<"a">>,id => 1}`, &v))
	require.Equal(t, viaTerm{User: "a"}, v)

	require.NoError(t, unmarshalText(t, `#{}`, new(trip)))
	require.Equal(t, "nil", Format(lateSpan{}))
}

// parcel is like letter, but its MarshalBinary method waits for parcelGate to be closed.
type parcel struct {
	User string
	seal byte
}

var parcelGate chan struct{}

func (p parcel) MarshalBinary() ([]byte, error) {
	<-parcelGate
	return []byte{p.seal}, nil
}

func TestLossyTypeIsRejectedOnConcurrentFirstUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parcelGate = make(chan struct{})
		errs := make([]error, 2*maxExaminations)
		for i := range errs {
			go func() { _, errs[i] = Marshal(parcel{"a", 1}) }()
		}
		synctest.Wait()
		close(parcelGate)
		synctest.Wait()
		for _, err := range errs {
			require.ErrorContains(t, err, "unexported fields")
		}
	})
}

// locking is a nullable column type whose Value method takes a lock in the state field.
type locking[T interface{ wait() }] struct {
	Name, Note string
	Valid      bool
	state      T
}

func (l *locking[T]) Scan(any) error { return nil }
func (l *locking[T]) Value() (driver.Value, error) {
	if l.Name == "" {
		return nil, nil
	}
	l.state.wait()
	return l.Name, nil
}

// heldLock stands in for a held lock. Lock counts the attempt instead of blocking, so that a test fails rather than hangs.
type heldLock struct{ attempts *int }

func (h heldLock) Lock()   { *h.attempts++ }
func (h heldLock) Unlock() {}

type (
	nestedLock  struct{ mu heldLock }
	pointerLock struct{ inner *nestedLock }
	shardLocks  map[string][]nestedLock
)

func (n nestedLock) wait()  { n.mu.Lock() }
func (p pointerLock) wait() { p.inner.wait() }
func (s shardLocks) wait()  { s["a"][0].wait() }

type sharedState struct {
	mu   *sync.RWMutex
	next *sharedState
}

// shared is guarded by a lock in an embedded struct.
type shared struct {
	sharedState
	Name string
}

func (s shared) MarshalJSON() ([]byte, error) {
	if !s.mu.TryRLock() {
		s.next.next = s.next // record the attempt instead of blocking
		return nil, nil
	}
	defer s.mu.RUnlock()
	return json.Marshal(s.Name)
}

// Encoding and decoding never call a method that might wait for a lock that the caller holds.
func TestConversionsTakeNoLocks(t *testing.T) {
	var attempts int
	lock := nestedLock{heldLock{&attempts}}
	for _, in := range []any{
		&locking[nestedLock]{Name: "a", state: lock},
		&locking[pointerLock]{Name: "a", state: pointerLock{&lock}},
		&locking[shardLocks]{Name: "a", state: shardLocks{"a": {lock}}},
		&struct{ locking[nestedLock] }{locking[nestedLock]{Name: "a", state: lock}},
	} {
		require.Equal(t, `#{name => <<"a">>,note => <<>>,valid => false}`, Format(in))
		require.NoError(t, unmarshalText(t, `#{name => <<"b">>}`, in))
		require.Zero(t, attempts, "%T", in)
	}

	s := shared{sharedState{new(sync.RWMutex), new(sharedState)}, "a"}
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Equal(t, `#{name => <<"a">>}`, Format(s))
	require.Nil(t, s.next.next, "MarshalJSON has tried to take the lock")
}

// Structs that are encoded as keyword lists get the same check for lost data as those encoded as maps.
func TestKeywordOptionRejectsLossyStructs(t *testing.T) {
	type options[T any] struct {
		Opts T `etf:",keyword"`
	}
	_, err := Marshal(options[*money]{&money{"EUR", 250}})
	require.ErrorContains(t, err, "opts: etf.money keeps data in unexported fields")
	require.Equal(t, `#{opts => [{name,<<"a">>}]}`, Format(options[cached]{cached{"a", "A"}}))

	in := options[*opaqueMessage]{&opaqueMessage{limit: 10}}
	require.Equal(t, `#{opts => [{limit,10}]}`, Format(in))
	var out options[*opaqueMessage]
	require.NoError(t, Convert(in, &out))
	require.Equal(t, in, out)

	type embedding struct{ *openMessage }
	extended := &openMessage{extensionFields: map[int32]any{1: 1}}
	for _, in := range []any{extended, options[*openMessage]{extended}, embedding{extended}} {
		_, err = Marshal(in)
		require.ErrorContains(t, err, "has extensions", "%T", in)
	}
	require.Equal(t, `#{}`, Format(embedding{}))
}

// draft uses a tag to declare that its unexported field may be omitted.
type draft struct {
	Text string
	step byte `etf:"-"`
}

func (d draft) MarshalBinary() ([]byte, error) { return []byte{d.step}, nil }

// Embedded structs are checked for lost data even if their methods conflict and so aren't promoted. A field of an embedded
// struct may still be omitted with the tag "-".
func TestLossyEmbeddedStructsAreRejected(t *testing.T) {
	type item struct {
		money
		cached
	}
	type dated struct {
		time.Time
		money
	}
	for _, in := range []any{item{money: money{"EUR", 250}}, dated{money: money{"EUR", 250}}} {
		_, err := Marshal(in)
		require.ErrorContains(t, err, "keeps data in unexported fields", "%T", in)
	}
	require.Equal(t, `#{currency => <<"EUR">>,name => <<"a">>}`, Format(item{money{"EUR", 0}, cached{"a", "A"}}))
	require.Equal(t, `#{text => <<"a">>}`, Format(struct{ draft }{draft{"a", 1}}))
}

// Amount is an immutable value without marshaling methods. Counter is a mutable helper whose state needn't be encoded.
type (
	Amount  struct{ cents int }
	Counter struct{ n int }
)

func (a Amount) String() string  { return fmt.Sprint(a.cents) }
func (c Counter) String() string { return fmt.Sprint(c.n) }
func (c *Counter) Increment()    { c.n++ }

func TestDataLossInOpaqueEmbeddedStructsIsDetected(t *testing.T) {
	type (
		priced struct {
			Amount
			Name string `etf:"name"`
		}
		buffered struct {
			*bytes.Buffer
			Name string
		}
		counted struct {
			Counter
			atomic.Int64
			Name string
		}
		locked struct {
			sync.Mutex
			sync.Once
			Name string
		}
		omitted struct {
			Amount `etf:"-"`
			Name   string
		}
	)
	count, lock := &counted{Counter: Counter{1}}, &locked{}
	count.Add(1)
	lock.Lock()
	defer lock.Unlock()
	for _, tt := range []struct {
		in                    any
		isRefused, isReported bool
	}{
		{in: priced{Amount: Amount{250}}, isRefused: true, isReported: true},
		{in: buffered{Buffer: bytes.NewBufferString("a")}, isRefused: true, isReported: true},
		{in: buffered{}, isReported: true},
		{in: count, isReported: true},
		{in: lock},
		{in: omitted{Amount: Amount{250}}},
	} {
		term, err := termOf(tt.in)
		if tt.isRefused {
			require.ErrorContains(t, err, "wrap it in a type with the methods MarshalETF", "%T", tt.in)
		} else {
			require.Equal(t, `#{name => <<>>}`, Format(term), "%T: %v", tt.in, err)
		}
		require.Equal(t, tt.isReported, CheckMarshal(reflect.TypeOf(tt.in)) != nil, "%T", tt.in)
		require.NoError(t, CheckType(reflect.TypeOf(tt.in)))
	}
	require.ErrorContains(t, unmarshalText(t, `#{name => <<"a">>,amount => 1}`, new(priced)), "amount: etf.priced keeps data")
}

// A map decodes into a protobuf message even if all of its keys are unknown, which can happen if the sender has a newer schema.
func TestProtobufMessageIgnoresUnknownKeys(t *testing.T) {
	require.NoError(t, unmarshalText(t, `#{offset => 1}`, new(openMessage)))
}

// MessageState, opaqueMessage and openMessage have the shape of the code that protoc generates.
type MessageState struct{}

type opaqueMessage struct {
	_           MessageState
	limit       int32
	XXX_present [1]uint32
}

func (m *opaqueMessage) ProtoReflect()    {}
func (m *opaqueMessage) GetLimit() int32  { return m.limit }
func (m *opaqueMessage) SetLimit(n int32) { m.limit = n }

type openMessage struct {
	_               MessageState
	Limit           int32
	extensionFields map[int32]any
}

func (m *openMessage) ProtoReflect() {}
