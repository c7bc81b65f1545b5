package feedmirror

import (
	"fmt"
	"strings"
	"testing"
)

// The feeds' own tests show that good records pass. These must not.
func TestBrokenPromisesAreErrors(t *testing.T) {
	list := Record{Op: "put", Key: "k", Type: "list", Value: `["a"]`}
	for want, records := range map[string][]Record{
		"is absent":        {{Op: "ttl", Key: "k", Type: "list"}},
		"after left 2":     {{Op: "put", Type: "string", Left: 2}, list},
		"after the ID":     {list, {ID: "0-1", Op: "put", Type: "string"}},
		"is a list":        {list, {Op: "del", Key: "k", Type: "set"}},
		"former value":     {list, {Op: "del", Key: "k", Type: "list", Old: `["b"]`}},
		"passes the end":   {list, {Op: "patch", Key: "k", Type: "list", Value: `{"splices":[[1,1,[]]]}`}},
		"unknown field":    {list, {Op: "patch", Key: "k", Type: "list", Value: `{"add":[]}`}},
		"not UTF-8":        {{Op: "put", Type: "set", Value: "[\"\xff\"]"}},
		`cannot remove "/`: {{Op: "put", Type: typeJSON, Value: "[]"}, {Op: "patch", Type: typeJSON, Value: `[{"op":"remove","path":"/0"}]`}},
	} {
		m := New()
		for i, r := range records {
			r.Cause = "test"
			if r.ID == "" {
				r.ID = fmt.Sprint("1-", i)
			}
			if err := m.Apply(r); (err != nil) != (i == len(records)-1) || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: record %d: %v", want, i, err)
			}
		}
	}
}

func TestFlushCoversItsSlots(t *testing.T) {
	m := New()
	for i, r := range []Record{{Op: "stale", Key: "{foo}1"}, {Op: "stale", Key: "bar"}, {Op: "flush", Value: `{"slots":"0-99,12182"}`}} {
		r.ID, r.Cause = fmt.Sprint("1-", i), "test"
		if err := m.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint(m.Keys()); got != "[{0 bar}]" {
		t.Fatal(got)
	}
}
