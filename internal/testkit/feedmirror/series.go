package feedmirror

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A time series has its samples in value.members, its labels in value.list and its retention in value.bytes.

func (v *value) patchSeries(d *decoder, text string) {
	var p struct {
		Retention    *int64
		Labels       []string
		Del          [][2]int64
		Samples, Add [][2]json.RawMessage
		Horizon      int64
	}
	d.parse(text, &p)
	if p.Retention != nil {
		v.bytes, v.list = fmt.Sprint(*p.Retention), d.texts(p.Labels)
	}
	maps.DeleteFunc(v.members, func(time, _ string) bool {
		t, _ := strconv.ParseInt(time, 10, 64)
		return t < p.Horizon || slices.ContainsFunc(p.Del, func(span [2]int64) bool { return span[0] <= t && t <= span[1] })
	})
	for _, sample := range append(p.Samples, p.Add...) {
		v.members[string(sample[0])] = d.score(strings.Trim(string(sample[1]), `"`))
	}
}

func (r *reader) series(v *value) {
	for pair := range slices.Chunk(r.call("TS.RANGE", "-", "+").Flat(), 2) {
		v.members[pair[0]] = r.score(pair[len(pair)-1])
	}
	for field := range slices.Chunk(r.call("TS.INFO").Elems, 2) {
		switch field[0].Str {
		case "retentionTime":
			v.bytes = field[1].Text()
		case "labels":
			v.list = field[1].Flat()
		}
	}
}
