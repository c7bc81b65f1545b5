package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// file returns a backup that holds one string of the given size.
func file(t testing.TB, size int) []byte {
	t.Helper()
	var b bytes.Buffer
	sums := NewSums(&b)
	w := rdb.NewWriter(sums)
	w.Aux("redoubt-state", "{}")
	w.Aux(FieldMeta, `{"node_id":"n1","keys":1}`)
	w.Database(0, 1, 0)
	w.Key("key", rdb.String, 0)
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(value)
	w.String(string(value))
	w.Flush()
	w.Aux(FieldSums, string(sums.Value()))
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func check(b []byte) error { return Check(bytes.NewReader(b), int64(len(b)), nil) }

// Intact files pass, including sizes around block boundaries and where the checksum field's length prefix grows.
func TestIntactFiles(t *testing.T) {
	sizes := []int{0, 1, 100, 3 << 20}
	head := len(file(t, 100)) - 100 - 28
	for _, blocks := range testenv.Size([]int{1, 14, 15}, []int{1, 2, 14, 15, 16, 17}) {
		for off := -6; off <= 6; off++ {
			sizes = append(sizes, blocks*blockBytes-head+off)
		}
	}
	for _, size := range sizes {
		if err := check(file(t, size)); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
	m, err := ReadMeta(bytes.NewReader(file(t, 5)))
	if err != nil || m.NodeID != "n1" || m.Keys != 1 {
		t.Errorf("%+v, %v", m, err)
	}
}

// Every flipped bit is detected and located.
func TestFlippedBits(t *testing.T) {
	intact := file(t, 3*blockBytes+1234)
	begin := int(checksumsOffset(int64(len(intact))))
	positions := []int{0, 5, 9, 30, blockBytes - 1, blockBytes, 2*blockBytes + 77, begin - 1}
	for at := begin; at < len(intact); at++ {
		positions = append(positions, at)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range testenv.Size(5, 25) {
		positions = append(positions, rng.IntN(len(intact)))
	}
	for _, at := range positions {
		for bit := range 8 {
			b := bytes.Clone(intact)
			b[at] ^= 1 << bit
			err := check(b)
			var damage *DamageError
			if !errors.As(err, &damage) {
				t.Fatalf("bit %d of byte %d: %v", bit, at, err)
			}
			d := damage.Places[0]
			if at < len(intact)-sumBytes && (d.Offset != int64(at) || d.Bytes != 1) || int64(at) < d.Offset || int64(at) >= d.Offset+d.Bytes {
				t.Fatalf("bit %d of byte %d: %v", bit, at, err)
			}
			if at < begin && !strings.Contains(err.Error(), fmt.Sprintf("at byte %d: bit %d was flipped", at, bit)) {
				t.Fatalf("bit %d of byte %d: %v", bit, at, err)
			}
		}
	}
}

// TestOtherDamage covers overwritten ranges, truncation, appended bytes and plain RDB files.
func TestOtherDamage(t *testing.T) {
	intact := file(t, 2*blockBytes)
	b := bytes.Clone(intact)
	copy(b[blockBytes+100:], "something else")
	if err := check(b); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("in bytes %d to %d: the checksum is wrong", blockBytes, 2*blockBytes-1)) {
		t.Errorf("overwritten: %v", err)
	}
	var damage *DamageError
	edge := testenv.Size(150, 2000) // near either end, try every length
	for n := range len(intact) {
		if n > edge && n < len(intact)-edge && n%997 != 0 {
			continue
		}
		err := check(intact[:n])
		if errors.As(err, &damage) {
			if damage.Places[0].Offset != int64(n) || !strings.Contains(err.Error(), "truncated") {
				t.Fatalf("cut at %d: %v", n, err)
			}
		} else if !errors.Is(err, ErrNoBackup) || n > 100 {
			t.Fatalf("cut at %d: %v", n, err)
		}
	}
	if err := check(append(bytes.Clone(intact), 0)); !errors.As(err, &damage) {
		t.Errorf("a byte more: %v", err)
	}
	var other bytes.Buffer
	w := rdb.NewWriter(&other)
	w.Aux("redis-ver", "7.0.15")
	_, _ = w.Close()
	if err := check(other.Bytes()); !errors.Is(err, ErrNoBackup) {
		t.Errorf("a dump.rdb: %v", err)
	}
}

// From a gigabyte on, the checksum field is longer than a block. Checksums added while it is written must not overwrite
// it.
func TestSumsOfAGigabyte(t *testing.T) {
	for blocks := range 10 {
		s := NewSums(io.Discard)
		s.add(make([]byte, blocks*blockBytes))
		value := s.Value()
		was := bytes.Clone(value)
		s.add(make([]byte, 2*blockBytes))
		if !bytes.Equal(value, was) {
			t.Errorf("the field of %d sums has changed", blocks)
		}
	}
}
