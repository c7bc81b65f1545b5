package rdb

import (
	"iter"
	"math"
	"sync"
)

// LZF data is a sequence of literal runs and back references into the previous 8 KiB:
//
//	000nnnnn                    n+1 bytes follow
//	nnndddddd dddddddd          copy n+2 bytes from d+1 before, n from 1 to 6
//	111ddddd nnnnnnnn dddddddd  copy n+9 bytes from d+1 before
//
// A back reference may overlap its own output.
const (
	lzfRunMax   = 1 << 5
	lzfWindow   = 1 << 13
	lzfCopyMax  = 2 + 7 + 255
	lzfRatioMax = lzfCopyMax / 3 // the highest ratio of output to input
	lzfHashBits = 16
)

// compressor makes the same choices as liblzf with Redis's settings, so its output matches Redis byte for byte. The
// matches found depend on the hash function and on which positions are indexed.
type compressor struct {
	// seen maps the hash of three bytes to their last position plus base. Lower values are from earlier inputs.
	seen [1 << lzfHashBits]uint32
	base uint32
	out  []byte
	run  int // bytes in the run at the end of out
}

var compressors = sync.Pool{New: func() any { return new(compressor) }}

func lzfHash(a, b, c byte) uint32 {
	h := uint32(a)<<16 | uint32(b)<<8 | uint32(c)
	return (h>>(24-lzfHashBits) - h*5) & (1<<lzfHashBits - 1)
}

// index indexes position i and returns the previous position with the same hash. As in liblzf, 0 means none.
func (p *compressor) index(s string, i int) (before int) {
	slot := &p.seen[lzfHash(s[i], s[i+1], s[i+2])]
	before = int(int64(*slot) - int64(p.base))
	*slot = p.base + uint32(i)
	return before
}

// compress compresses s and returns false unless that saves more than 4 bytes. The result is valid until the next call.
func (p *compressor) compress(s string) (packed []byte, ok bool) {
	if uint64(p.base)+uint64(len(s))+1 > math.MaxUint32 {
		clear(p.seen[:])
		p.base = 0
	}
	p.base++ // Invalidate all slots, including empty ones.
	p.out, p.run = append(p.out[:0], 0), 0
	ok = p.compressAll(s, len(s)-4)
	p.base += uint32(len(s))
	return p.out, ok
}

func (p *compressor) compressAll(s string, limit int) bool {
	i := 0
	for i < len(s)-2 {
		at := p.index(s, i)
		if at <= 0 || i-at > lzfWindow || s[at] != s[i] || s[at+1] != s[i+1] || s[at+2] != s[i+2] {
			if len(p.out) >= limit {
				return false
			}
			p.literal(s[i])
			i++
			continue
		}
		if used := len(p.out) + 4; used >= limit && (p.run > 0 || used-1 >= limit) {
			return false
		}
		n := matchLength(s, at, i)
		p.backReference(i-at-1, n)
		if i += n; i < len(s)-2 {
			p.index(s, i-2)
			p.index(s, i-1)
		}
	}
	if len(p.out)+3 > limit {
		return false
	}
	for ; i < len(s); i++ {
		p.literal(s[i])
	}
	p.endRun()
	return true
}

// literal appends c to the current literal run.
func (p *compressor) literal(c byte) {
	p.out = append(p.out, c)
	if p.run++; p.run == lzfRunMax {
		p.endRun()
		p.out = append(p.out, 0)
	}
}

func (p *compressor) endRun() {
	if p.run == 0 {
		p.out = p.out[:len(p.out)-1]
		return
	}
	p.out[len(p.out)-p.run-1] = byte(p.run - 1)
	p.run = 0
}

func (p *compressor) backReference(back, n int) {
	p.endRun()
	if n < 9 {
		p.out = append(p.out, byte(back>>8|(n-2)<<5), byte(back), 0)
	} else {
		p.out = append(p.out, byte(back>>8|7<<5), byte(n-9), byte(back), 0)
	}
}

// matchLength extends a three-byte match between at and i as liblzf does. It excludes the last two bytes of s, except
// that a match of up to 19 bytes may run into them.
func matchLength(s string, at, i int) int {
	limit, n := min(len(s)-i-2, lzfCopyMax), 3
	if limit > 16 {
		for ; n < 19; n++ {
			if s[at+n] != s[i+n] {
				return n
			}
		}
	}
	for n < limit && s[at+n] == s[i+n] {
		n++
	}
	return n
}

// decompressor decompresses LZF.
type decompressor struct {
	src, out []byte
	bad      bool
}

// run decompresses until out has at least limit bytes or src is exhausted.
func (u *decompressor) run(limit int) {
	src, out := u.src, u.out
	for len(src) > 1 && len(out) < limit {
		c := int(src[0])
		if c < lzfRunMax {
			if len(src) < c+2 {
				break
			}
			out = append(out, src[1:c+2]...)
			src = src[c+2:]
			continue
		}
		n, next := c>>5+2, 1
		if n == 9 {
			n, next = n+int(src[1]), 2
		}
		if len(src) <= next {
			break
		}
		at := len(out) - (c&0x1f<<8 | int(src[next])) - 1
		if at < 0 {
			break
		}
		src = src[next+1:]
		if at == len(out)-1 && out[at] == 0 { // Runs of zeros are common in bitmaps and padded values.
			out = append(out, make([]byte, n)...)
			continue
		}
		for n > 0 { // The reference may overlap the output, which repeats the same bytes.
			piece := out[at:min(at+n, len(out))]
			out = append(out, piece...)
			n -= len(piece)
		}
	}
	u.bad = len(src) > 0 && len(out) < limit
	u.src, u.out = src, out
}

// compressSparse compresses a string given as parts, each a count of zeros and the bytes after them. emit must not
// retain its argument.
func compressSparse(parts iter.Seq2[int, []byte], emit func([]byte)) {
	long, rest := [3]byte{7 << 5, 255, 0}, [3]byte{}
	for zeros, tail := range parts {
		if zeros > 0 {
			emit([]byte{0, 0}) // one literal zero for the back references to copy
			zeros--
		}
		for ; zeros >= lzfCopyMax; zeros -= lzfCopyMax {
			emit(long[:])
		}
		switch {
		case zeros >= 9:
			rest = [3]byte{7 << 5, byte(zeros - 9), 0}
			emit(rest[:])
		case zeros >= 3:
			emit([]byte{byte(zeros-2) << 5, 0})
		case zeros > 0:
			emit([]byte{byte(zeros - 1), 0, 0}[:zeros+1])
		}
		for len(tail) > 0 {
			n := min(len(tail), lzfRunMax)
			rest[0] = byte(n - 1)
			emit(rest[:1])
			emit(tail[:n])
			tail = tail[n:]
		}
	}
}
