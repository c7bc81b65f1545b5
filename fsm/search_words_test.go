package fsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A script can store these errors, so they are those of the release with level 11, whatever else is wrong later on.
func TestLanguagesWaitForTheirLevel(t *testing.T) {
	m := atLevel(t, release.LevelDocuments)
	for line, want := range map[string]string{
		"FT.CREATE i LANGUAGE German SCHEMA t NONE":  "(error) ERR LANGUAGE German is not supported",
		"FT.CREATE i language_field":                 "(error) ERR LANGUAGE_FIELD is not supported",
		"FT.CREATE j LANGUAGE English SCHEMA t TEXT": "OK",
	} {
		if got := replytest.Render(call(t, m, strings.Fields(line)...)); got != want {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestVocabularyAndLanguagesInSnapshotsAndBackups(t *testing.T) {
	for _, line := range []string{"FT.CREATE de LANGUAGE german SCHEMA t TEXT", "FT.SYNUPDATE i g a b", "FT.DICTADD d a"} {
		m := searched(t, 3, nil)
		execute(t, m, line)
		var backup bytes.Buffer
		testenv.Must(t, m.Snapshot().WriteBackup(&backup, BackupMeta{}))
		s, err := new(loader).run(&backup)
		if err != nil || s.needsLevel != release.LevelSearchFeatures ||
			!slices.EqualFunc(s.Indexes.Commands(), m.IndexCommands(), slices.Equal) {
			t.Errorf("%s: the backup has %q at level %d: %v", line, s.Indexes.Commands(), s.needsLevel, err)
		}
	}
	m := searched(t, 3, nil)
	for _, line := range []string{
		"FT.SYNUPDATE i g some word1", "FT.SYNUPDATE i g SKIPINITIALSCAN word2", "HSET d7 t word2",
		"FT.DICTADD d" + numbered(20_000, "w#"),
	} {
		execute(t, m, line)
	}
	snapshot := snapshotOf(t, m)
	again := restored(t, snapshot)
	wantView(t, again, "FT.SEARCH i some NOCONTENT SORTBY n", `[2, "d1", "d7"]`)
	if !bytes.Equal(snapshotOf(t, again), snapshot) || again.core.Indexes.VocabularyBytes() != m.core.Indexes.VocabularyBytes() {
		t.Error("the restored machine differs")
	}
}

func TestVocabularyIsLimited(t *testing.T) {
	m, long := searched(t, 1, nil), strings.Repeat("x", 1000)
	before := m.Memory() + m.IndexMemory()
	execute(t, m, "FT.DICTADD d"+numbered(10_000, long+"#"))
	if grown := m.Memory() + m.IndexMemory() - before; grown < 10_000_000 {
		t.Errorf("the dictionary counts with %d bytes", grown)
	}
	for _, line := range []string{"FT.SYNUPDATE i g" + numbered(7000, long+"#"), "FT.DICTADD e a " + long + long} {
		if got := execute(t, m, line); !strings.Contains(got, "is limited to") {
			t.Errorf("%.40s: %s", line, got)
		}
	}
	wantView(t, m, "FT.SYNDUMP i", "[]")
	wantView(t, m, "FT.DICTDUMP e", "[]")
}

func TestTermsNeedPermissionForThePrefixes(t *testing.T) {
	m := searched(t, 2, nil)
	for rule, allowed := range map[string]bool{"%R~d*": true, "~d0*": false} {
		applyUnit(t, m, command.AppendCall(nil, 0, acl.SetCall("u", acl.Defaults{}, []string{"reset", "on", "+@all", rule})))
		for _, line := range []string{
			"FT.TAGVALS i g", "FT.SPELLCHECK i word", "FT.EXPLAIN i a", "FT.EXPLAINCLI i a", "FT.SYNDUMP i",
		} {
			if got, _ := viewWith(m, command.ReadOptions{User: "u"}, strings.Fields(line)...); got.IsError() == allowed {
				t.Errorf("%s: %s: %s", rule, line, replytest.Render(got))
			}
		}
		if got := applyUnit(t, m, command.AppendCall(nil, 0, acl.As("u", splitWords("FT.SYNUPDATE i g a b")))); got.IsError() == allowed {
			t.Errorf("%s: FT.SYNUPDATE: %s", rule, replytest.Render(got))
		}
	}
}

func TestTermsOfExpiredKeysAreNotShown(t *testing.T) {
	m := searched(t, 2, nil)
	execute(t, m, "PEXPIRE d1 1000")
	applyNext(t, m, rawEntry(EntryTick, testTime+1000, ""))
	for line, want := range map[string]string{
		"FT.TAGVALS i g":        `["g0"]`,
		"FT.SPELLCHECK i word1": `[[TERM, "word1", [["1", "word0"]]]]`,
	} {
		got, _ := viewWith(m, command.ReadOptions{Clock: testTime + 1000}, strings.Fields(line)...)
		if replytest.Render(got) != want {
			t.Errorf("%s: %s", line, replytest.Render(got))
		}
	}
}

func TestWordsOfShardsMergeToTheWhole(t *testing.T) {
	s := newSearchedShards(t, 30)
	for _, m := range append(s.parts[:], s.whole) {
		for _, line := range []string{"HSET d1 t rare g lone", "HSET d2 t rarer", "FT._DICTADD d rave", "FT._SYNUPDATE i g rare rarer"} {
			execute(t, m, line)
		}
	}
	for _, line := range []string{
		"FT.TAGVALS i g", "FT.SPELLCHECK i rare~rarex~al~rav TERMS INCLUDE d",
		"FT.SEARCH i rare SORTBY n RETURN 1 t HIGHLIGHT", "FT.SEARCH i all SORTBY n LIMIT 20 2 RETURN 1 t SUMMARIZE",
	} {
		got, want := s.search(searchArgs(line), func() {}), viewCall(s.whole, searchArgs(line)...)
		if !equalValues(got, want) || len(want.Elems) < 3 {
			t.Errorf("%s: got %s, want %s", line, replytest.Render(got), replytest.Render(want))
		}
	}
}
