package pitr

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestNotesOfRootStayWithTheArchiveAndItsOwner(t *testing.T) {
	var s Source
	s.URL = t.TempDir()
	testenv.Must(t, os.Symlink(t.TempDir(), filepath.Join(s.URL, "link")))
	testenv.GiveAway(t, s.URL)
	store, err := s.openStore(t.Context())
	testenv.Must(t, err)
	testenv.Must(t, store.Put(t.Context(), "shard/notes/drill", []byte("x")))
	testenv.WantGivenAway(t, s.URL)
	for _, name := range []string{"link/drill", "link/notes/drill"} {
		testenv.Contains(t, fmt.Sprint(store.Put(t.Context(), name, nil)), "follows no link")
	}
}
