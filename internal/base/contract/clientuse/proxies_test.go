package clientuse

import (
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

func TestEachProxyIsListedOnce(t *testing.T) {
	first, second := &link.About{Process: "1", Version: "new"}, &link.About{Process: "2", Version: "new"}
	got := ""
	for _, p := range Distinct([]Proxy{
		{Host: "a"}, {Host: "a", About: first}, {Host: "a", About: first}, {Host: "a", About: second},
		{Host: "a", About: new(link.About)}, {Host: "a", About: new(link.About)}, // It is of an earlier release.
		{Host: "b"}, {Host: "b"}, // It has no login, or the nodes are of an earlier release.
		{Host: "c"}, {Host: "c", About: &link.About{Process: "3"}},
	}) {
		got += fmt.Sprintf("%s/%s/%s ", p.Host, p.Process, p.Version)
	}
	if want := "a// a/1/new a/2/new b// c/3/ "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
