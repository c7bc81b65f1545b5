package serverid

import (
	"strings"
	"testing"
)

func TestSplitUndoesNew(t *testing.T) {
	instance := strings.Repeat("0f", 16)
	for _, name := range []string{"n1", "#", "a#b", "a@b", instance, "a#" + instance[1:], "a#" + strings.ToUpper(instance)} {
		if n, i := Split(New(name, instance)); n != name || i != instance {
			t.Errorf("%q with an instance was split into %q and %q", name, n, i)
		}
		if id := New(name, "not hexadecimal"); !IsPlain(id) || Name(id) != name {
			t.Errorf("%q without an instance has the id %q", name, id)
		}
	}
}
