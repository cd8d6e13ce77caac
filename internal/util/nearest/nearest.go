// Package nearest suggests corrections for misspelled words, such as options and commands.
package nearest

import (
	"bytes"
	"slices"
	"strings"
)

// maxLength is the length in bytes of the longest word that is compared.
const maxLength = 64

// Word returns the known word that is most similar to word, or "" if none is similar. It ignores case, spaces, dots,
// dashes and underscores. If there is no word with similar spelling, it returns one that contains word or is contained
// in it.
func Word(word string, known []string) string {
	plain := simplify(word)
	if plain == "" || len(word) > maxLength {
		return ""
	}
	best := ""
	limit := 2 + len(plain)/4 // longer words may have more mistakes
	for _, k := range known {
		if d := distance(plain, simplify(k)); d < limit {
			best, limit = k, d
		}
	}
	if best != "" || len(plain) < 3 {
		return best
	}
	at := slices.IndexFunc(known, func(k string) bool {
		k = simplify(k)
		if strings.Contains(k, plain) {
			return true
		}
		return len(k) > 2 && strings.Contains(plain, k)
	})
	if at < 0 {
		return ""
	}
	return known[at]
}

// Typo returns a known word that differs from word by one edit (more for long words), or "" if there is none. It is
// stricter than [Word], so it is the better choice for input that may not be a mistake at all.
func Typo(word string, known []string) string {
	plain := simplify(word)
	for _, k := range known {
		if len(plain) <= maxLength && distance(plain, simplify(k)) <= 1+len(plain)/8 {
			return k
		}
	}
	return ""
}

// IsMisspelling reports whether two words differ only in case, dashes and underscores, or by one letter that is missing,
// wrong, or swapped with the next one. A difference in a digit or in a short word doesn't count as a misspelling, because
// it is often intended. IsMisspelling doesn't allocate memory.
func IsMisspelling(a, b string) bool {
	if len(a) > maxLength || len(b) > maxLength {
		return false
	}
	var bufA, bufB [maxLength]byte
	x := letters(bufA[:0], a)
	y := letters(bufB[:0], b)
	isShort := min(len(x), len(y)) < 4
	for len(x) > 0 && len(y) > 0 && x[0] == y[0] {
		x = x[1:]
		y = y[1:]
	}
	for len(x) > 0 && len(y) > 0 && x[len(x)-1] == y[len(y)-1] {
		x = x[:len(x)-1]
		y = y[:len(y)-1]
	}
	switch {
	case len(x) == 0 && len(y) == 0:
		return true
	case isShort || bytes.ContainsAny(x, digits) || bytes.ContainsAny(y, digits):
		return false
	case len(x) == 2 && len(y) == 2:
		return x[0] == y[1] && x[1] == y[0]
	}
	return len(x) <= 1 && len(y) <= 1
}

const digits = "0123456789"

// letters appends word to buf in lower case, without dashes and underscores.
func letters(buf []byte, word string) []byte {
	for _, c := range []byte(word) {
		switch {
		case c == '_' || c == '-':
			continue
		case c >= 'A' && c <= 'Z':
			c += 'a' - 'A'
		}
		buf = append(buf, c)
	}
	return buf
}

// simplify returns s without the differences that Word ignores.
func simplify(s string) string {
	return strings.NewReplacer("_", "", "-", "", ".", "", " ", "").Replace(strings.ToLower(s))
}

// distance returns the Damerau-Levenshtein distance between a and b: the number of bytes to insert, delete, replace or
// swap with the next one to turn a into b.
func distance(a, b string) int {
	before := []int(nil)
	last := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range len(a) {
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(last[j]+cost, last[j+1]+1, row[j]+1)
			hasPrevious := i > 0 && j > 0
			if hasPrevious && a[i] == b[j-1] && a[i-1] == b[j] { // two letters are swapped
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before = last
		last = row
		row = make([]int, len(b)+1)
	}
	return last[len(b)]
}
