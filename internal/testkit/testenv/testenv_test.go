package testenv

import (
	"os"
	"os/exec"
	"testing"
)

// endless records a failure, and lets Skipf return.
type endless struct {
	testing.TB
	failed bool
}

func (e *endless) Fatalf(string, ...any) { e.failed = true }
func (e *endless) Skipf(string, ...any)  {}

func TestOnlyAMissingToolFailsInCI(t *testing.T) {
	_, noTool := exec.LookPath("no-such-tool")
	t.Setenv("REDOUBT_SKIPPED", "")
	for _, tc := range []struct {
		needed string
		cause  error
		fails  bool
	}{{"yes", noTool, true}, {"yes", os.ErrPermission, false}, {"", noTool, false}} {
		t.Setenv("REDOUBT_NEED_TOOLS", tc.needed)
		test := &endless{TB: t}
		Skipf(test, "%v", tc.cause)
		if test.failed != tc.fails {
			t.Errorf("%+v: failed is %v", tc, test.failed)
		}
	}
}
