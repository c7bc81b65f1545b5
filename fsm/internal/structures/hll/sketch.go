package hll

// Sketch is a mutable HyperLogLog. It is not safe for concurrent use.
type Sketch struct {
	data  []byte
	owned bool // data is a private copy that may be modified
	// unpacked caches the unpacked registers of a sparse string during bulk operations. It may be nil.
	unpacked *Set
}

// New returns an empty, sparse sketch.
func New() *Sketch {
	p := append(make([]byte, 0, headerBytes+16), magic...)
	p = append(p, encodingSparse)
	p = append(p, make([]byte, headerBytes-len(p))...)
	return &Sketch{data: appendRun(p, 0, Registers), owned: true}
}

// Open returns a sketch of p, which Is must have accepted, or false if p is corrupt. The sketch copies p before the
// first write. The caller must not modify p while the sketch is in use.
func Open(p []byte) (s *Sketch, ok bool) {
	if !Dense(p) && !validSparse(p[headerBytes:]) {
		return nil, false
	}
	return &Sketch{data: p}, true
}

// validSparse reports whether the sparse runs in p cover exactly all registers.
func validSparse(p []byte) bool {
	n := 0
	for len(p) > 0 && n <= Registers {
		r, ok := runAt(p)
		if !ok {
			return false
		}
		n, p = n+r.n, p[r.bytes:]
	}
	return n == Registers
}

// Bytes returns the encoded string. If Changed is true, it shares no memory with the string passed to Open.
func (s *Sketch) Bytes() []byte { return s.data }

// Changed reports whether the sketch is new or has been written to.
func (s *Sketch) Changed() bool { return s.owned }

// splitGrowthMax is the most that one addition lengthens a sparse string.
const splitGrowthMax = 4

func (s *Sketch) makeWritable() {
	if !s.owned {
		s.data = append(make([]byte, 0, len(s.data)+splitGrowthMax), s.data...)
		s.owned = true
	}
}

// InvalidateCache marks the cardinality in the header as out of date.
func (s *Sketch) InvalidateCache() {
	s.makeWritable()
	s.data[staleOffset] |= staleBit
}

// unpackBatchMin is the batch size at which Add unpacks the registers first, so that an element that changes nothing
// costs only its hash.
const unpackBatchMin = 16

// Add adds elements.
func (s *Sketch) Add(elements [][]byte) {
	if len(elements) >= unpackBatchMin {
		s.unpack()
	}
	for _, e := range elements {
		s.raise(hashElement(e))
	}
}

// Merge raises the registers to those of a set.
func (s *Sketch) Merge(from *Set) {
	s.unpack()
	for index, rank := range from {
		if rank > 0 {
			s.raise(index, rank)
		}
	}
}

func (s *Sketch) unpack() {
	if s.unpacked == nil && !Dense(s.data) {
		s.unpacked = new(Set)
		s.unpacked.mergeSparse(s.data[headerBytes:])
	}
}

// raise sets a register to rank if it is lower.
func (s *Sketch) raise(index int, rank uint8) {
	if s.unpacked != nil {
		if s.unpacked[index] >= rank {
			return
		}
		s.unpacked[index] = rank
	}
	if !Dense(s.data) && s.raiseSparse(index, rank) {
		return
	}
	s.MakeDense()
	s.raiseDense(index, rank)
}

func (s *Sketch) raiseDense(index int, rank uint8) {
	bit := index * registerBits
	at, shift := headerBytes+bit/8, uint(bit%8)
	word := uint16(s.data[at])
	within := shift <= 8-registerBits // The register fits in one byte. The last one always does.
	if !within {
		word |= uint16(s.data[at+1]) << 8
	}
	if uint8(word>>shift)&registerMax >= rank {
		return
	}
	s.makeWritable()
	word = word&^(registerMax<<shift) | uint16(rank)<<shift
	s.data[at] = byte(word)
	if !within {
		s.data[at+1] = byte(word >> 8)
	}
}

// MakeDense turns a sparse string into a dense one of the same header and registers.
func (s *Sketch) MakeDense() {
	if Dense(s.data) {
		return
	}
	s.unpack()
	dense := make([]byte, denseBytes)
	copy(dense, s.data[:headerBytes])
	dense[encodingOffset] = encodingDense
	known := s.unpacked
	s.data, s.owned, s.unpacked = dense, true, nil
	for index, rank := range known {
		if rank > 0 {
			s.raiseDense(index, rank)
		}
	}
}
