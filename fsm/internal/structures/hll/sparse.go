package hll

import (
	"slices"
	"strconv"
)

// run is a run of equal registers of a sparse string.
type run struct {
	rank  uint8 // value of each register
	n     int   // number of registers
	bytes int   // encoded length
}

const (
	zeroRunMax      = 64 // zero registers in a one-byte run
	valRunMax       = 4  // nonzero registers in a run
	sparseRankMax   = 32 // highest rank that the encoding can hold
	opXZero         = 0x40
	opVal           = 0x80
	xzeroLengthMask = 0x3f
)

// runAt decodes the run at the start of p, which must not be empty. It returns false if the run is truncated.
func runAt(p []byte) (r run, ok bool) {
	b := p[0]
	switch {
	case b&opVal != 0:
		return run{rank: b>>2&(sparseRankMax-1) + 1, n: int(b&(valRunMax-1)) + 1, bytes: 1}, true
	case b&opXZero == 0:
		return run{n: int(b) + 1, bytes: 1}, true
	case len(p) < 2:
		return run{}, false
	}
	return run{n: int(b&xzeroLengthMask)<<8 + int(p[1]) + 1, bytes: 2}, true
}

// appendRun appends a run of n registers, if n > 0. For a nonzero rank, n must not exceed valRunMax.
func appendRun(dst []byte, rank uint8, n int) []byte {
	switch {
	case n == 0:
		return dst
	case rank > 0:
		return append(dst, opVal|(rank-1)<<2|byte(n-1))
	case n <= zeroRunMax:
		return append(dst, byte(n-1))
	}
	return append(dst, opXZero|byte((n-1)>>8), byte(n-1))
}

// locatedRun is a run with its position.
type locatedRun struct {
	run
	at    int // byte offset
	prev  int // offset of the previous run, or of this one if it is the first
	first int // its first register
}

// find returns the run that contains a register. The string must be valid.
func (s *Sketch) find(index int) locatedRun {
	at, prev, first := headerBytes, headerBytes, 0
	for {
		r, _ := runAt(s.data[at:])
		if index < first+r.n {
			return locatedRun{run: r, at: at, prev: prev, first: first}
		}
		prev, at, first = at, at+r.bytes, first+r.n
	}
}

// raiseSparse raises a register of a sparse string. It returns false and changes nothing if the result would not fit
// the sparse encoding.
func (s *Sketch) raiseSparse(index int, rank uint8) bool {
	f := s.find(index)
	if f.rank >= rank {
		return true
	}
	var buf [5]byte // worst case: zeros, the register, zeros
	split := appendRun(buf[:0], f.rank, index-f.first)
	split = appendRun(split, rank, 1)
	split = appendRun(split, f.rank, f.first+f.n-index-1)
	more := max(0, len(split)-f.bytes)
	if rank > sparseRankMax || len(s.data)+more > SparseBytesMax {
		return false
	}
	s.makeWritable()
	s.data = slices.Replace(s.data, f.at, f.at+f.bytes, split...)
	s.mergeRuns(f.prev)
	return true
}

// mergeRunsMax is the number of runs examined for merging after a change: the previous one and all that a split
// creates.
const mergeRunsMax = 5

// mergeRuns merges adjacent runs of equal rank that fit into one, starting at offset at.
func (s *Sketch) mergeRuns(at int) {
	for range mergeRunsMax {
		if at == len(s.data) {
			return
		}
		r, _ := runAt(s.data[at:])
		next := at + r.bytes
		if r.rank > 0 && next < len(s.data) {
			if r2, _ := runAt(s.data[next:]); r2.rank == r.rank && r.n+r2.n <= valRunMax {
				appendRun(s.data[:at], r.rank, r.n+r2.n)
				s.data = slices.Delete(s.data, next, next+1)
				continue
			}
		}
		at = next
	}
}

// Describe formats the runs of a sparse string for PFDEBUG DECODE. It fails only if the last run is truncated.
func Describe(p []byte) (text string, ok bool) {
	var out []byte
	for p = p[headerBytes:]; len(p) > 0; {
		r, ok := runAt(p)
		if !ok {
			return "", false
		}
		if len(out) > 0 {
			out = append(out, ' ')
		}
		switch {
		case r.rank > 0:
			out = strconv.AppendInt(append(out, "v:"...), int64(r.rank), 10)
			out = append(out, ',')
		case r.bytes == 1:
			out = append(out, "z:"...)
		default:
			out = append(out, "Z:"...)
		}
		out = strconv.AppendInt(out, int64(r.n), 10)
		p = p[r.bytes:]
	}
	return string(out), true
}
