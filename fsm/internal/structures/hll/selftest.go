package hll

import (
	"encoding/binary"
	"fmt"
	"math"
)

const (
	selfTestElements = 100_000
	// selfTestErrors is the tolerance in standard errors of 1.04/sqrt(Registers). The input is fixed, so the test
	// cannot fail by chance.
	selfTestErrors = 3
)

// SelfTest implements PFSELFTEST. It compares a sketch with plain registers as it grows from sparse to dense, and
// checks that the estimates stay within the expected error.
func SelfTest() error {
	s, plain := New(), new(Set)
	var element [8]byte
	check := 1
	for n := 1; n <= selfTestElements; n++ {
		binary.LittleEndian.PutUint64(element[:], uint64(n))
		index, rank := hashElement(element[:])
		s.raise(index, rank)
		plain[index] = max(plain[index], rank)
		if n < check {
			continue
		}
		check *= 10
		if err := compare(s, plain, n); err != nil {
			return err
		}
	}
	return nil
}

func compare(s *Sketch, plain *Set, added int) error {
	var got Set
	if !got.Merge(s.data) || got != *plain {
		return fmt.Errorf("the registers are wrong after %d elements", added)
	}
	n := got.Count()
	off := math.Abs(float64(n) - float64(added))
	if tolerance := math.Ceil(selfTestErrors * 1.04 / math.Sqrt(Registers) * float64(added)); off > tolerance {
		return fmt.Errorf("%d elements are estimated as %d", added, n)
	}
	return nil
}
