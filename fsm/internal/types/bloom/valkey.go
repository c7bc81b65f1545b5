package bloom

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/portable"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// valkey-bloom hashes with SipHash-1-3 under a seed of each filter, and sizes its layers in another way. It stores
//
//	layers  expansion  error rate  tightening  random seed  { capacity  [items, if last]  bitmap }*
//	bitmap: 1 u8  bytes u64  hashes u32  seed [32]u8  bytes
var moduleValkey = rdb.NewModuleID("bloomfltr", 1)

const (
	seedBytes         = 32
	bitmapVersion     = 1
	bitmapHeaderBytes = 1 + 8 + 4 + seedBytes
)

type valkeyParams struct {
	// Each layer has the error rate of the one before, multiplied by tightening.
	errorRate, tightening float64
	seed                  [seedBytes]byte
}

func (f *filter) setValkey(p *valkeyParams) {
	f.valkey, f.options = p, optionValkey
	if f.expansion == 0 {
		f.options |= optionFixed
	}
}

func (p *valkeyParams) errorRateAt(depth int) float64 {
	factor := 1.0
	for power := p.tightening; depth > 0; power, depth = power*power, depth/2 {
		if depth%2 == 1 {
			factor *= power
		}
	}
	return p.errorRate * factor
}

func valkeyLayer(capacity uint64, errorRate float64) (l layer, ok bool) {
	ln2, n := math.Ln2, float64(capacity) // A variable is rounded before it is squared.
	size := math.Ceil(n * portable.Log(errorRate) / (-8 * (ln2 * ln2)))
	if size > layerBytesMax {
		return l, false
	}
	hashes := max(math.Round(float64(8*size/n*ln2)), 1)
	return layer{bits: paged.New(int(size)), capacity: capacity, hashes: uint32(hashes)}, true
}

func (p *valkeyParams) hash(item []byte) itemHash {
	return itemHash{a: sipHash13(p.seed[:16], item), b: sipHash13(p.seed[16:], item), valkey: true}
}

// sipHash13 hashes the length of p as 8 bytes and then p, as Rust does with a slice.
func sipHash13(key, p []byte) uint64 {
	k0, k1 := binary.LittleEndian.Uint64(key), binary.LittleEndian.Uint64(key[8:])
	s := sipState{k0 ^ 0x736f6d6570736575, k1 ^ 0x646f72616e646f6d, k0 ^ 0x6c7967656e657261, k1 ^ 0x7465646279746573}
	last := [8]byte{7: byte(8 + len(p))}
	for s.absorb(uint64(len(p))); len(p) >= 8; p = p[8:] {
		s.absorb(binary.LittleEndian.Uint64(p))
	}
	copy(last[:], p)
	s.absorb(binary.LittleEndian.Uint64(last[:]))
	s[2] ^= 0xff
	for range 3 {
		s.absorb(0)
	}
	return s[0] ^ s[1] ^ s[2] ^ s[3]
}

type sipState [4]uint64

// absorb runs one round.
func (s *sipState) absorb(word uint64) {
	a, b, c, d := s[0], s[1], s[2], s[3]^word
	a, c = a+b, c+d
	b, d = bits.RotateLeft64(b, 13)^a, bits.RotateLeft64(d, 16)^c
	a, c = bits.RotateLeft64(a, 32)+d, c+b
	b, d = bits.RotateLeft64(b, 17)^c, bits.RotateLeft64(d, 21)^a
	*s = sipState{a ^ word, b, bits.RotateLeft64(c, 32), d}
}

func (f *filter) writeValkey(w *rdb.Writer) {
	w.BeginModule(moduleValkey)
	w.ModuleUnsigned(uint64(len(f.layers)))
	w.ModuleUnsigned(uint64(f.expansion))
	w.ModuleDouble(f.valkey.errorRate)
	w.ModuleDouble(f.valkey.tightening)
	w.ModuleUnsigned(1) // Valkey then accepts any seed.
	for i := range f.layers {
		l := &f.layers[i]
		w.ModuleUnsigned(l.capacity)
		if l == f.last() {
			w.ModuleUnsigned(l.items)
		}
		head := binary.LittleEndian.AppendUint64([]byte{bitmapVersion}, uint64(l.bits.Len()))
		head = append(binary.LittleEndian.AppendUint32(head, l.hashes), f.valkey.seed[:]...)
		w.ModulePieces(len(head)+l.bits.Len(), func(yield func([]byte) bool) {
			if yield(head) {
				l.bits.Pages(yield)
			}
		})
	}
	w.EndModule()
}

func (f *filter) readValkey(r *rdb.Reader) error {
	depth, expansion := r.ModuleUnsigned(), r.ModuleUnsigned()
	f.expansion = uint32(expansion)
	f.setValkey(&valkeyParams{errorRate: r.ModuleDouble(), tightening: r.ModuleDouble()})
	r.ModuleUnsigned()
	if expansion > math.MaxUint32 {
		return sketch.ErrMalformed
	}
	for i := uint64(0); i < depth && r.Err() == nil; i++ {
		l := layer{capacity: r.ModuleUnsigned()}
		l.items = l.capacity
		if i == depth-1 {
			l.items = r.ModuleUnsigned()
		}
		var head [bitmapHeaderBytes]byte
		l.bits = paged.ReadRDB(r, head[:], &f.owner)
		l.hashes = binary.LittleEndian.Uint32(head[9:])
		seed := [seedBytes]byte(head[13:])
		if i == 0 {
			f.valkey.seed = seed
		}
		if head[0] != bitmapVersion || binary.LittleEndian.Uint64(head[1:]) != uint64(l.bits.Len()) ||
			seed != f.valkey.seed {
			return sketch.ErrMalformed
		}
		if err := f.pushRead(l); err != nil {
			return err
		}
		r.CheckValueBytes(f.memory())
	}
	return nil
}
