package lualib

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/internal/lua"
)

func TestUnpackPadding(t *testing.T) {
	p, err := lua.Compile(`return table.concat({select(2, pcall(struct.unpack, "BxB", "abc"))}, " ")`, "test")
	if err != nil {
		t.Fatal(err)
	}
	for enabled, want := range map[bool]string{true: "97 99 4", false: "invalid format option 'x'"} {
		st := lua.NewState(library, lua.Limits{Steps: 10_000, Bytes: 1 << 20, StringBytes: 1 << 10}, 1)
		st.UnpackPadding = enabled
		rets, err := st.Run(p)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := rets[0].Str(); !strings.Contains(got, want) {
			t.Errorf("UnpackPadding %t: %q, want %q", enabled, got, want)
		}
	}
}
