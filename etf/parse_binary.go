package etf

import (
	"math"
	"math/big"
)

// binary reads a binary such as <<"text", "é"/utf8, 255, 1:16>>. The opening << has already been consumed.
func (p *parser) binary() any {
	b := bitWriter{data: []byte{}}
	for first := true; p.more(">>", first); first = false {
		if p.first() == '"' {
			b.addText(p.stringSegment())
		} else {
			p.numberSegment(&b)
		}
	}
	if b.used > 0 {
		return BitString{b.data, b.used}
	}
	return b.data
}

func (p *parser) stringSegment() string {
	chars := p.quoted()
	if p.skip("/") {
		p.expect("utf8", "utf8")
		return string(chars)
	}
	text := make([]byte, len(chars))
	for i, c := range chars {
		if c > math.MaxUint8 {
			p.fail("the string has characters above 255; add /utf8 after it")
		}
		text[i] = byte(c)
	}
	return string(text)
}

// numberSegment reads an integer with an optional size in bits.
func (p *parser) numberSegment(b *bitWriter) {
	const maxSize = 1 << 16
	start := p.at
	n, ok := p.number().(int64)
	if !p.skip(":") {
		if !ok || n < 0 || n > math.MaxUint8 {
			p.at = start
			p.fail("a number in a binary must be 0 to 255, or have a size, such as 1000:16")
		}
		b.add(big.NewInt(n), 8)
		return
	}
	size := p.upTo(maxSize, "the size must be 0 to %d bits")
	value := big.NewInt(n)
	if !ok || value.BitLen() > size {
		p.at = start
		p.fail("the number needs more than %d bits", size)
	}
	b.add(value, size)
}

// bitWriter builds a binary.
type bitWriter struct {
	data []byte
	used int // bits used in the last byte, or 0 if it is complete
}

// addText appends the bytes of text.
func (w *bitWriter) addText(text string) {
	if w.used == 0 {
		w.data = append(w.data, text...)
		return
	}
	for _, c := range []byte(text) {
		w.add(big.NewInt(int64(c)), 8)
	}
}

// add appends n as a bit field that is size bits wide.
func (w *bitWriter) add(n *big.Int, size int) {
	for i := size - 1; i >= 0; i-- {
		if w.used == 0 {
			w.data = append(w.data, 0)
		}
		w.data[len(w.data)-1] |= byte(n.Bit(i)) << (7 - w.used)
		w.used = (w.used + 1) % 8
	}
}
