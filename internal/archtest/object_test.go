package archtest

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// objectBytesMax is far above what the package below needs, and far below the 7 MB that it takes if it compiles the
// machine's generic containers again.
const objectBytesMax = 2 << 20

// TestImportersStaySmall checks that a small package that holds an fsm.Machine cannot reach its containers. If it
// fails, a signature or a field of a handle leads to engine.Tx, store.Keyspace or their like: see fsm/handles.go.
func TestImportersStaySmall(t *testing.T) {
	list := exec.Command("go", "list", "-export", "-f", "{{.Export}}", "./cluster/internal/dataset/feeds")
	list.Dir = root
	list.Stderr = os.Stderr
	path, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	object, err := os.Stat(strings.TrimSpace(string(path)))
	if err != nil {
		t.Fatal(err)
	}
	if object.Size() > objectBytesMax {
		t.Errorf("cluster/internal/dataset/feeds compiles to %d bytes, want at most %d", object.Size(), objectBytesMax)
	}
}
