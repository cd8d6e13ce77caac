package etf

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// openTicker and opaqueTicker have the shape of the code that protoc generates for a message with a oneof.
type openTicker struct {
	_            MessageState
	K8SNamespace string       `protobuf:"bytes,1,opt,name=k8s_namespace,json=k8sNamespace,proto3"`
	Reset_       bool         `protobuf:"varint,2,opt,name=reset,proto3"`
	Last_7D      tickerPeriod `protobuf_oneof:"last_7d"`
}

type opaqueTicker struct {
	_                       MessageState
	xxx_hidden_K8SNamespace string       `protobuf:"bytes,1,opt,name=k8s_namespace,json=k8sNamespace,proto3"`
	xxx_hidden_Last_7D      tickerPeriod `protobuf_oneof:"last_7d"`
}

type tickerPeriod interface{ isPeriod() }

type tickerVolume struct {
	Volume_24H int64 `protobuf:"varint,3,opt,name=volume_24h,json=volume24h,proto3,oneof"`
}

func (*tickerVolume) isPeriod() {}

func (m *openTicker) ProtoReflect() oneofReflection   { return oneofReflection{&m.Last_7D} }
func (m *opaqueTicker) ProtoReflect() oneofReflection { return oneofReflection{&m.xxx_hidden_Last_7D} }
func (m *opaqueTicker) GetK8SNamespace() string       { return m.xxx_hidden_K8SNamespace }
func (m *opaqueTicker) SetK8SNamespace(s string)      { m.xxx_hidden_K8SNamespace = s }
func (m *opaqueTicker) SetVolume_24H(n int64)         { m.xxx_hidden_Last_7D = &tickerVolume{n} }

func (m *opaqueTicker) GetVolume_24H() int64 {
	if volume, ok := m.xxx_hidden_Last_7D.(*tickerVolume); ok {
		return volume.Volume_24H
	}
	return 0
}

// oneofReflection has the methods of package protoreflect that oneofTypes calls.
type oneofReflection struct{ period *tickerPeriod }

func (r oneofReflection) Descriptor() oneofReflection   { return r }
func (r oneofReflection) Oneofs() oneofReflection       { return r }
func (r oneofReflection) ByName(string) oneofReflection { return r }
func (r oneofReflection) Fields() oneofReflection       { return r }
func (r oneofReflection) Len() int                      { return 1 }
func (r oneofReflection) Get(i int) int                 { return i }
func (r oneofReflection) NewField(i int) int            { return i }
func (r oneofReflection) Set(_, _ int)                  { *r.period = new(tickerVolume) }

func TestProtobufFieldsAlsoMatchTheirNamesInTheProtoFile(t *testing.T) {
	for _, tt := range []struct {
		message    any
		empty      func() any
		sent, also string
	}{{
		&openTicker{K8SNamespace: "shop", Reset_: true, Last_7D: &tickerVolume{9}},
		func() any { return new(openTicker) },
		`#{k8_s_namespace => <<"shop">>,reset_ => true,last_7_d => #{volume_24_h => 9}}`,
		`#{k8s_namespace => <<"shop">>,reset => true,<<"last_7d">> => #{volume_24h => 9}}`,
	}, {
		&opaqueTicker{xxx_hidden_K8SNamespace: "shop", xxx_hidden_Last_7D: &tickerVolume{9}},
		func() any { return new(opaqueTicker) },
		`#{k8_s_namespace => <<"shop">>,volume_24_h => 9}`,
		`#{k8s_namespace => <<"shop">>,volume_24h => 9}`,
	}} {
		var sent any
		require.NoError(t, Convert(tt.message, &sent))
		require.Equal(t, tt.sent, Format(sent))
		for _, text := range []string{tt.sent, tt.also} {
			got := tt.empty()
			require.NoError(t, unmarshalText(t, text, got))
			require.Equal(t, tt.message, got, text)
		}
	}
}
