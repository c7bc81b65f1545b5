package fsm

import (
	"strings"
	"testing"
)

// Each of these makes much out of little, by naming one value many times.

// wantFrugal fails if f allocates more than the tests below need when they are stopped in time.
func wantFrugal(t *testing.T, f func()) {
	t.Helper()
	const bytesMax = 100 << 20
	if n := allocatedBy(f); n > bytesMax {
		t.Errorf("%d MiB were allocated", n>>20)
	}
}

// vectorFields are that many fields of 16 KiB, which all read the field v.
func vectorFields(n int) string {
	return numbered(n, "v AS v# VECTOR FLAT 6 TYPE FLOAT32 DIM 4096 DISTANCE_METRIC L2")
}

var (
	zeroVector   = strings.Repeat("\x00", 16<<10)
	longDocument = `{"s":"` + strings.Repeat("s", 256<<10) + `"}`
)

func TestIndexLimitsAllFieldsOfADocumentTogether(t *testing.T) {
	for _, c := range []struct{ schema, write, failure string }{
		{"SCHEMA" + vectorFields(1000), "HSET d v " + zeroVector, "values in all"},
		{
			"ON JSON FILTER exists(@$)" + strings.Repeat("&&exists(@$)", 1000) + " SCHEMA $.a TAG",
			"JSON.SET d $ " + longDocument, "the filter reads",
		},
		{
			"ON JSON SCHEMA" + numbered(100, "$[?(@==$[*].none)] AS a# TAG"),
			"JSON.SET d $ [0" + strings.Repeat(",0", 200) + "]", "too much work",
		},
	} {
		m := withRoom(t, 0, "FT.CREATE i "+strings.ReplaceAll(c.schema, "@$", `@\$`))
		wantFrugal(t, func() { execute(t, m, c.write) })
		wantView(t, m, "FT.INFO i", c.failure)
		execute(t, m, "FT.DROPINDEX i DD")
		wantView(t, m, "DBSIZE", "1")
	}
}

func TestIndexIsGivenUpBeforeSmallKeysFillTheMemory(t *testing.T) {
	var writes [][]string
	for key := range strings.FieldsSeq(numbered(100, "d#")) {
		writes = append(writes, []string{"HSET", key, "v", zeroVector})
	}
	create := [][]string{strings.Fields("FT.CREATE i SCHEMA" + vectorFields(128))}
	for _, order := range [][2][][]string{{create, writes}, {writes, create}} {
		m := withRoom(t, 0)
		m.search.Capacity = 8 << 20
		wantFrugal(t, func() {
			for _, calls := range order {
				applyNext(t, m, entryOf(testTime, 0, calls...))
			}
			for m.BuildIndexes() {
			}
		})
		wantView(t, m, "FT.SEARCH i *", "OOM the index does not fit")
	}
}

func TestSearchIsChargedWhileARowGrows(t *testing.T) {
	m := withRoom(t, 8<<20, "FT.CREATE i ON JSON SCHEMA $.s AS s TAG", "JSON.SET d $ "+longDocument)
	for _, line := range []string{
		"FT.SEARCH i * RETURN 3000" + numbered(1000, "$ AS a#"),
		"FT.AGGREGATE i *" + numbered(250, "APPLY case(1,upper(lower(upper(@s))),0) AS a#"),
		"FT.AGGREGATE i * FILTER format(''" + strings.Repeat(",upper(@s)", 999) + ")",
	} {
		wantFrugal(t, func() { wantView(t, m, line, "OOM the search needs more memory") })
	}
}

func TestQueryLimitsWhatItsParametersAdd(t *testing.T) {
	m := searched(t, 1, nil)
	line := "FT.SEARCH i $p" + strings.Repeat("|$p", 1000) + " PARAMS 2 p " + strings.Repeat("P", 256<<10)
	wantFrugal(t, func() { wantView(t, m, line, "the parameters add more than") })
}
