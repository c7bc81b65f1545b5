package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const scannedNames = 600

// scans are the commands of the SCAN family, each of which finds scannedNames names in a scannedMachine.
var scans = []string{"SCAN %s MATCH name*", "HSCAN h %s NOVALUES", "SSCAN s %s", "ZSCAN z %s NOSCORES"}

func machineOfLevel(t *testing.T, level Level) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "test", Databases: 1, Level: level})))
	return m
}

func scannedMachine(t *testing.T, level Level) *machine {
	m := machineOfLevel(t, level)
	call(t, m, "EVAL", fillCollections, "0", strconv.Itoa(scannedNames), "1", "name")
	call(t, m, "EVAL", "for i = 1, ARGV[1] do redis.call('set', 'name' .. i, 1) end", "0", strconv.Itoa(scannedNames))
	return m
}

// scanAcross asks machineFor where to read each page, and checks that no name is missed. It returns the cursors, and
// how many names came again.
func scanAcross(t *testing.T, scan string, machineFor func(page int) *machine) (cursors []string, repeats int) {
	t.Helper()
	var names []string
	for cursor := "0"; cursor != "0" || cursors == nil; {
		if len(cursors) > scannedNames {
			t.Fatalf("%s does not end", scan)
		}
		page := viewCall(machineFor(len(cursors)), strings.Fields(fmt.Sprintf(scan, cursor))...)
		cursor = page.Elems[0].Str
		cursors = append(cursors, cursor)
		names = append(names, page.Elems[1].Strings()...)
	}
	slices.Sort(names)
	if distinct := len(slices.Compact(names)); distinct != scannedNames {
		t.Errorf("%s finds %d names", scan, distinct)
	}
	return cursors, len(names) - scannedNames
}

func TestScanCursorsAreSmallAndValidEverywhere(t *testing.T) {
	m := scannedMachine(t, LevelNewest)
	nodes := []*machine{m, restored(t, snapshotOf(t, m))}
	for _, scan := range scans {
		cursors, repeats := scanAcross(t, scan, func(page int) *machine { return nodes[page%2] })
		if repeats != 0 || len(cursors) < scannedNames/10 {
			t.Errorf("%s repeats %d names in %d pages", scan, repeats, len(cursors))
		}
		for _, cursor := range cursors {
			_, err := strconv.ParseInt(cursor, 10, 32)
			testenv.Must(t, err)
		}
	}
	const flush = `local cursor, n = 0, 0
		repeat
			local page = redis.call('scan', tostring(cursor), 'match', 'name*')
			for _, key in ipairs(page[2]) do n = n + redis.call('del', key) end
			cursor = tonumber(page[1])
		until cursor == 0
		return n`
	if got := call(t, m, "EVAL", flush, "0"); got.Int != scannedNames {
		t.Errorf("a script that takes the cursor for a number gets %v", got)
	}
}

func TestScanSpansTheUpgrade(t *testing.T) {
	before, after := scannedMachine(t, release.Level050), scannedMachine(t, release.Level060)
	for _, scan := range scans {
		cursors, repeats := scanAcross(t, scan, func(page int) *machine { return []*machine{before, after}[min(page/20, 1)] })
		if repeats != 0 || len(cursors[19]) < 18 {
			t.Errorf("%s repeats %d names after the cursor %s", scan, repeats, cursors[19])
		}
		// A node that has not applied the new level yet starts again.
		scanAcross(t, scan, func(page int) *machine { return []*machine{after, before}[min(page/20, 1)] })
	}
	if got := viewCall(before, "SCAN", "0", "WITHTYPE").Str; got != "ERR syntax error" {
		t.Errorf("WITHTYPE before its level: %q", got)
	}
}
