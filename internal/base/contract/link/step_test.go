package link

import (
	"reflect"
	"testing"
)

func TestStepFormat(t *testing.T) {
	step := Step{Link: 0x0102, Batch: 300, Position: 2, Flags: RESP3 | PutBack, User: []byte("app")}
	const want = "\x03\x02\x01\x00\x00\x00\x00\x00\x00\x05\xac\x02\x02\x03app"
	if got := step.Append(nil); string(got) != want {
		t.Fatalf("%q", got)
	}
	var got Step
	if length := got.Decode([]byte(want + "unit")); length != len(want) || !reflect.DeepEqual(got, step) {
		t.Errorf("%d bytes, %+v", length, got)
	}
	for end := range len(want) {
		if got.Decode([]byte(want[:end])) != 0 {
			t.Errorf("%d bytes pass as a step", end)
		}
	}
	step.Flags = knownFlags + 1
	if got.Decode(step.Append(nil)) != 0 {
		t.Error("an unknown flag is ignored")
	}
	if encoded := new(Step).Append(nil); len(encoded) != 0 {
		t.Errorf("a unit without a number gets %q", encoded)
	}
}
