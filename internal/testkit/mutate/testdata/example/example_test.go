package example

import (
	"io"
	"testing"
)

func TestHeld(t *testing.T) {
	if !held(5, 5, false) || held(9, 5, false) {
		t.Fail()
	}
}

func TestFirst(t *testing.T) {
	if first(nil, io.EOF, nil) == nil {
		t.Fail()
	}
}
