package transport

import (
	"errors"
	"strings"
	"testing"
)

// secrets takes "current/alternate".
func secrets(both string) func(*Config) {
	current, alternate, _ := strings.Cut(both, "/")
	return func(c *Config) {
		c.Secret, c.AlternateSecret = []byte(current), func() []byte { return []byte(alternate) }
	}
}

func TestNodesNeedOneSecretInCommon(t *testing.T) {
	for pair, want := range map[[2]string]error{
		{"new/old", "old"}: nil, {"new/old", "new"}: nil, {"new/old", "old/new"}: nil, {"a/c", "b/c"}: nil,
		{"new", "old"}: ErrAuth, {"a/b", "c/d"}: ErrAuth, {"a/b", ""}: ErrAuth, {"/a", "a"}: ErrAuth,
	} {
		a, b := startNode(t, "a", secrets(pair[0])), startNode(t, "b", secrets(pair[1]))
		_, there := a.echo(b.Addr(), "hi")
		_, back := b.echo(a.Addr(), "hi")
		if !errors.Is(there, want) || !errors.Is(back, want) {
			t.Errorf("%q: %v, and back: %v", pair, there, back)
		}
	}
}

func TestStrangerIsToldFromMember(t *testing.T) {
	for who, want := range map[Identity]bool{
		{ClusterID: "c1", NodeID: "b", Instance: "i-b"}:   false,
		{ClusterID: "c1.2", NodeID: "b", Instance: "i-b"}: false,
		{ClusterID: "c1", NodeID: "x", Instance: "i-x"}:   false,
		{ClusterID: "c2", NodeID: "b", Instance: "i-x"}:   true,
		{NodeID: "x", Instance: "i-x"}:                    true,
	} {
		b := startNode(t, "b", secret("other"), func(c *Config) { c.Self = func() Identity { return who } })
		_, _, err := startNode(t, "a").call(Target{NodeID: "b", Instance: "i-b", Addr: b.Addr()}, 9, nil)
		if !errors.Is(err, ErrAuth) || errors.Is(err, ErrStranger) != want {
			t.Errorf("%v: %v", who, err)
		}
	}
}
