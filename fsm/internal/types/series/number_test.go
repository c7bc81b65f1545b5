package series

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"testing"
)

func FuzzValue(f *testing.F) {
	for text := range strings.FieldsSeq("0 -0 20.1 0.000001 123456.789012345 9007199254740993 1e22 1E-400 1e400 1e1_0 01 1. .5 +1 0x1p3 inf -") {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, ok := parseValue([]byte(text))
		want, err := strconv.ParseFloat(text, 64)
		if ok != (err == nil && json.Valid([]byte(text))) {
			t.Fatalf("accepted: %t", ok)
		}
		again, _ := parseValue([]byte(formatValue(got)))
		if ok && (math.Float64bits(got) != math.Float64bits(want) || math.Float64bits(again) != math.Float64bits(want)) {
			t.Errorf("%v, printed as %s, want %v", got, formatValue(got), want)
		}
	})
}
