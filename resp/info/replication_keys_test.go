package info

import (
	"strings"
	"testing"
)

func TestImportNamesKeysOnlyToThoseWhoMayReadThem(t *testing.T) {
	const message = `of the key "secret"`
	for hides, want := range map[bool]int{false: 4, true: 0} {
		text := Text{HidesKeys: hides}
		text.importProgress(&Import{Failure: message, FailedKeys: message, FirstSkipped: message, Problem: message})
		if strings.Count(text.String(), "secret") != want {
			t.Error(text.String())
		}
	}
}
