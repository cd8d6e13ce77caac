package input

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

// encodings returns text in the encodings and line endings that editors, shells and spreadsheets use.
func encodings(text string) map[string]string {
	utf16In := func(order binary.AppendByteOrder, text string) string {
		var data []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			data = order.AppendUint16(data, unit)
		}
		return string(data)
	}
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain": text, "byte-order mark": "\ufeff" + text, "Windows": windows,
		"old Mac":   strings.ReplaceAll(text, "\n", "\r"),
		"Notepad":   utf16In(binary.LittleEndian, "\ufeff"+windows),
		"UTF-16 BE": utf16In(binary.BigEndian, "\ufeff"+text),
	}
}

func TestDecode(t *testing.T) {
	for name, form := range encodings("name: go@10.0.0.5\n# Büro \U0001f642\n") {
		text, err := Decode([]byte(form))
		require.NoError(t, err, name)
		require.Equal(t, "name: go@10.0.0.5\n# Büro \U0001f642\n", text, name)
	}
	for name, form := range encodings("s3same") {
		require.Equal(t, "s3same", string(Key([]byte(form))), name)
	}
	text, err := Decode(nil)
	require.NoError(t, err)
	require.Empty(t, text)

	_, err = Decode([]byte("a\nb\n# B\xfcro\n"))
	require.EqualError(t, err, "line 3: the text is not UTF-8: save the file as UTF-8")
	_, err = Decode([]byte("a\x00\n\x00"))
	require.EqualError(t, err, "line 1: the text is not UTF-8: save the file as UTF-8", "UTF-16 without a byte-order mark")
	for _, key := range []string{"\xff\x00\xd8\xfe\x01\r\n\x80", "a\x00b\x00c\x00d\x00", "\xff", ""} {
		require.Equal(t, key, string(Key([]byte(key))), "a key can be binary")
	}
}

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path, []byte("\ufeff1234"), 0o600))
	key, err := ReadKey(path, 7)
	require.NoError(t, err)
	require.Equal(t, "1234", string(key))
	_, err = ReadKey(path, 6)
	require.EqualError(t, err, path+" has more than 6 bytes")
	_, err = ReadFile(path+"x", 6)
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestList(t *testing.T) {
	for text, want := range map[string][]string{
		"":                         nil,
		"a":                        {"a"},
		"a,b":                      {"a", "b"},
		" a , b ":                  {"a", "b"},
		"a\nb\n":                   {"a", "b"},
		"a,\r\nb,\r\n\r\n":         {"a", "b"},
		"a\rb":                     {"a", "b"},
		`"a","b,c"`:                {"a", "b,c"},
		`PATH="x"`:                 {`PATH="x"`},
		"a,,b":                     {"a", "", "b"}, // the caller reports the empty item when it parses it
		",b":                       {"", "b"},
		strings.Repeat("a\n", 1e4): strings.Fields(strings.Repeat("a ", 1e4)),
	} {
		require.Equal(t, want, List(text), "%.40q", text)
	}
}

func TestBool(t *testing.T) {
	for text, want := range map[string]any{
		"true": true, "True": true, "YES": true, "on": true, "1": true, "false": false, "No": false, "OFF": false,
		"0\n": false,
		"":    "want true or false", "maybe": "want true or false",
	} {
		check(t, text, want, Bool)
	}
}

func TestDuration(t *testing.T) {
	const period = "want a duration with a unit, such as 500ms, 10s or 2m"
	for text, want := range map[string]any{
		"10s": 10 * time.Second, "10 s": 10 * time.Second, "1m 30s\n": 90 * time.Second, "10": period, "-1s": period,
		"": period, "soon": period,
	} {
		check(t, text, want, Duration)
	}
}

func TestSize(t *testing.T) {
	const size = "want a number of bytes below 1 GB, such as 65536, 64KiB or 1MiB"
	for text, want := range map[string]any{
		"65536": 65536, "65_536": 65536, "64KiB": 65536, "64Ki": 65536, "64 KiB": 65536, "1MiB": 1 << 20, "1GiB": size,
		"64KB": size, "64k": size, "0": size,
	} {
		check(t, text, want, Size)
	}
}

func TestInt(t *testing.T) {
	for text, want := range map[string]any{
		"1": 1, "10_000": 10000, "+5": 5, " 7\n": 7, "0": "want a whole number, 1 to 10000",
		"1__0": "want a whole number, 1 to 10000", "1.5": "want a whole number, 1 to 10000",
	} {
		check(t, text, want, Int(1, 10_000))
	}
}

func TestPort(t *testing.T) {
	for text, want := range map[string]any{
		"4369":  4369,
		"70000": "want a port number, 1 to 65535",
		"x":     "want a port number, 1 to 65535",
	} {
		check(t, text, want, Port)
	}
}

func TestOneOf(t *testing.T) {
	for text, want := range map[string]any{
		"debug": "debug", "DEBUG": "debug", "inof": "want one of debug, info",
		"x": "want one of debug, info",
	} {
		check(t, text, want, OneOf("debug", "info"))
	}
}

func TestPatterns(t *testing.T) {
	const node, function = "want the name of a node or a pattern, such as app@db1 or ops@*", "want module:function or a pattern, such as math:*"
	for text, want := range map[string]any{
		"ops@*": "ops@*", "*": "*", "a@b": "a@b", "db?@[a-c]*": "db?@[a-c]*", "*.example.org": "*.example.org",
		"ops": node, "a@b,c@d": node, "a@b c@d": node, "[": node, "": node, "a@b@c": node,
		"ops@.*": node, ".*@db1": node, "^ops@db1": node, "(a|b)@db1": node, "ops@db1$": node, "ops@": node, "@db1": node,
	} {
		check(t, text, want, NodePattern)
	}
	for text, want := range map[string]any{
		"math:*":             "math:*",
		"*":                  "*",
		"Elixir.Math:double": "Elixir.Math:double",
		"math":               function,
		"math:double/1":      function,
	} {
		check(t, text, want, FunctionPattern)
	}
}

// check parses text, and compares the result or the error message with want.
func check[T any](t *testing.T, text string, want any, parse func(string) (T, error)) {
	t.Helper()
	got, err := parse(text)
	if err != nil {
		require.Equal(t, want, err.Error(), "%q", text)
		return
	}
	require.Equal(t, want, any(got), "%q", text)
}

func TestCheckHost(t *testing.T) {
	for host, want := range map[string]string{
		"db1": "", "10.0.0.1": "", "::1": "", "2001:db8::1": "", "fe80::1%eth0": "", "büro": "ASCII", "a b": "spaces",
		"": "the host is missing", "[::1]": "without brackets", "db1:9100": "can't include a port", `db1"`: `can't contain "`,
		"${POD_IP}": "${POD_IP} was not replaced with its value", "a;b": "can't contain ;",
	} {
		err := CheckHost(host)
		if want == "" {
			require.NoError(t, err, host)
			continue
		}
		require.ErrorContains(t, err, want, host)
	}
}

func TestTemplate(t *testing.T) {
	for _, text := range []string{
		"${SECRET}", "$(SECRET)", "{{ .Values.secret }}", "<%= secret %>", "%SECRET%", `System.fetch_env!("SECRET")`,
	} {
		require.Equal(t, text, Template(text))
	}
	for _, text := range []string{"", "secret", "$ecret", "100%", "a%b%c", "{x}", "$HOME"} {
		require.Empty(t, Template(text))
	}
}

func TestQuote(t *testing.T) {
	long := strings.Repeat("x", 61)
	path := filepath.Join(t.TempDir(), long, "secret")
	for text, want := range map[string]string{
		"":        `""`,
		"a \"b\"": `"a \"b\""`,
		long:      `"` + long[1:] + `"...`,
		path:      `"` + path + `"`,
	} {
		require.Equal(t, want, Quote(text))
	}
}
