package hotkeys

import (
	"strconv"
	"testing"
)

// A key that becomes hot late is found among far more keys than the sketch holds, each of which outweighs its calls.
func TestSketchFindsLateKey(t *testing.T) {
	s := sketch{}
	for i := range 40_000 {
		s.add([]byte(strconv.Itoa(i)), 10)
		if i >= 20_000 && i%20 == 0 {
			s.add([]byte("hot"), 1)
		}
	}
	if top := s.top(1)[0]; top.Name != "hot" || top.Weight < 800 || top.Weight > 1000 || len(s) > sketchKeysMax {
		t.Errorf("%+v of %d keys", top, len(s))
	}
}
