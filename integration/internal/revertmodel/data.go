// Package revertmodel says what "redoubt revert" may do after a history of writes, and makes such histories from seeds.
// It imports nothing of the product, so that the two cannot share a mistake. TestRevertAgainstItsModel compares them.
//
// Time is a count of lapses. A deadline of 2 passes with the second lapse, and the test chooses the real moments.
package revertmodel

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Databases is how many databases the histories use.
const Databases = 3

// Far is the first of the deadlines that never pass.
const Far = 1000

// Key is a name in a database.
type Key struct {
	DB   int
	Name string
}

func (k Key) String() string { return fmt.Sprintf("%s (database %d)", k.Name, k.DB) }

func (k Key) isAccount() bool { return strings.HasPrefix(k.Name, moneyPrefix) }

// Value is what a key holds. The zero value is that of a missing key.
type Value struct {
	// Text is a string, the one field of a hash, the elements of a list, or the times and values of a series.
	Text     string
	Deadline int

	exists bool
	// A rule is in force while both its series are linked. The source keeps the sum of the bucket that is open.
	linked          bool
	bucket, openSum int
}

// Data are all keys. They have no entry for a missing one.
type Data map[Key]Value

// Diff describes the keys in which a client sees other data than these.
func (d Data) Diff(seen Data) (lines []string) {
	for _, k := range union(d, seen) {
		want, wanted := d[k]
		got, found := seen[k]
		if wanted != found || want.Text != got.Text || want.Deadline != got.Deadline {
			lines = append(lines, fmt.Sprintf("%s is %s, want %s", k, describe(got, found), describe(want, wanted)))
		}
	}
	slices.Sort(lines)
	return lines
}

func describe(v Value, exists bool) string {
	if !exists {
		return "missing"
	} else if v.Deadline != 0 {
		return fmt.Sprintf("%q until %d", v.Text, v.Deadline)
	}
	return strconv.Quote(v.Text)
}

// Money returns the sum of the ledger.
func (d Data) Money() (sum int) {
	for k, v := range d {
		if k.isAccount() {
			sum += number(v.Text)
		}
	}
	return sum
}

func (d Data) put(k Key, v Value) {
	if v.exists {
		d[k] = v
	} else {
		delete(d, k)
	}
}

func union(a, b Data) []Key {
	keys := slices.Collect(maps.Keys(a))
	for k := range b {
		if _, both := a[k]; !both {
			keys = append(keys, k)
		}
	}
	return keys
}

// at returns what is left of a value after some lapses.
func (v Value) at(lapses int) Value {
	if v.Deadline != 0 && v.Deadline <= lapses {
		return Value{}
	}
	return v
}

// number reads a missing key as 0, as INCRBY does.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}
