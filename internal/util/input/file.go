// Package input reads text from files and streams, and parses the values that users write. Its errors describe the valid
// values. Callers add the source of the value, and the value itself unless it is secret.
package input

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"gonode/internal/util/lazy"
)

// LineError is an error at a line of the input.
type LineError struct {
	Line    int // 1-based
	Problem string
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Problem) }

// LineAt returns the number of the line that contains the byte at offset.
func LineAt(text string, offset int) int {
	return 1 + strings.Count(text[:min(max(offset, 0), len(text))], "\n")
}

// Text converts the contents of a file to UTF-8 with "\n" line endings. It accepts UTF-8, UTF-16 with a
// byte-order mark, and the line endings of all systems. Bytes in other encodings are left unchanged.
func Text(data []byte) string { return lineEnds.Replace(string(Key(data))) }

// Decode is like Text, but returns a *LineError for the first line that isn't UTF-8 text.
func Decode(data []byte) (string, error) {
	text := Text(data)
	if at := strings.IndexByte(strings.ToValidUTF8(text, "\x00"), 0); at >= 0 { // UTF-16 has zero bytes, but can be valid UTF-8
		return "", &LineError{LineAt(text, at), NotUTF8}
	}
	return text, nil
}

// NotUTF8 is the problem of a file in another encoding.
const NotUTF8 = "the text is not UTF-8: save the file as UTF-8"

// ErrNUL is the error for a text file with a NUL byte, which is usually UTF-16 without a byte-order mark.
var ErrNUL = errors.New("there are NUL bytes, as in UTF-16, so " + NotUTF8)

// Key converts the contents of a key file to UTF-8 if they start with a byte-order mark, and removes that mark. Other contents
// stay as they are, so keys may be binary.
func Key(data []byte) []byte {
	key, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // these decoders never fail
	return key
}

// lineEnds replaces the line endings of Windows and classic Mac OS.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Read reads r to the end. It returns an error if there are more than limit bytes.
func Read(r io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(data) > limit {
		err = fmt.Errorf("has more than %d bytes", limit)
	}
	return data, err
}

// ReadFile is like Read for a file.
func ReadFile(path string, limit int) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := Read(file, limit)
	if _, named := errors.AsType[*fs.PathError](err); err != nil && !named {
		err = fmt.Errorf("%s %w", path, err)
	}
	return data, err
}

// ReadKey reads a key file and converts its contents with Key.
func ReadKey(path string, limit int) ([]byte, error) {
	data, err := ReadFile(path, limit)
	return Key(data), err
}

// CookieFiles returns the paths of the user's cookie files. Callers should use the first one that exists, as read_cookie in
// Erlang's auth.erl does.
func CookieFiles() []string {
	var paths []string
	if home, err := os.UserHomeDir(); err == nil {
		paths = append(paths, filepath.Join(home, ".erlang.cookie"))
	}
	if dir, err := os.UserConfigDir(); err == nil {
		paths = append(paths, filepath.Join(dir, "erlang", ".erlang.cookie"))
	}
	return paths
}

// oneLine matches a single line that ends in a line ending or tab. Its group captures the text before that character.
var oneLine = lazy.Regexp(`^([^\r\n\t]*)[\r\n\t]\s*$`)

// ReadCookie returns the cookie in a file of at most limit bytes. Like check_cookie in auth.erl, it removes the line
// ending, but keeps spaces before it.
func ReadCookie(path string, limit int) (string, error) {
	data, err := ReadKey(path, limit)
	if err == nil && slices.Contains(data, 0) {
		return "", fmt.Errorf("%s: %w", path, ErrNUL)
	}
	return oneLine().ReplaceAllString(string(data), "$1"), err
}
