package content

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func readJSON(r *reading) {
	r.askLarge(func(v reply) {
		in := json.NewDecoder(strings.NewReader(v.Str))
		in.UseNumber()
		var document any
		if r.Err = in.Decode(&document); r.Err == nil {
			r.addJSON("$", document)
		}
	}, nil, "JSON.GET", r.key)
}

// addJSON adds each leaf under its path. The order of an object's members does not count.
func (r *reading) addJSON(path string, node any) {
	switch node := node.(type) {
	case map[string]any:
		if len(node) == 0 {
			r.add(path, "{}")
		}
		for _, name := range slices.Sorted(maps.Keys(node)) {
			step := name
			if strings.ContainsAny(name, `.["`) {
				step = strconv.Quote(name)
			}
			r.addJSON(path+"."+step, node[name])
		}
	case []any:
		if len(node) == 0 {
			r.add(path, "[]")
		}
		for i, element := range node {
			r.addJSON(path+"["+strconv.Itoa(i)+"]", element)
		}
	case json.Number:
		r.add(path, jsonNumber(node.String()))
	case string:
		r.add(path, "'"+node+"'")
	case bool:
		r.add(path, strconv.FormatBool(node))
	default:
		r.add(path, "null")
	}
}

// jsonNumber keeps all digits of an integer, and keeps it apart from a float, as JSON.TYPE does.
func jsonNumber(text string) string {
	if !strings.ContainsAny(text, ".eE") {
		return text
	}
	if text = number(text); !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return text
}

func readSeries(r *reading) {
	samples := func(from, count string) []string { return []string{"TS.RANGE", r.key, from, "+", "COUNT", count} }
	r.walk("-", samples, func(time string, row reply) { r.addElement(time, number(at(row, 1).Text())) })
	r.ask(func(info reply) {
		for i := 0; i < len(info.Elems); i += 2 {
			r.addSeriesProperty(info.Elems[i].Str, at(info, i+1))
		}
	}, "TS.INFO", r.key)
}

// addSeriesProperty treats a default like a property that an older server does not report.
func (r *reading) addSeriesProperty(name string, v reply) {
	switch name {
	case "retentionTime", "ignoreMaxTimeDiff", "ignoreMaxValDiff":
		if amount := number(v.Text()); amount != "0" {
			r.add(name, amount)
		}
	case "duplicatePolicy":
		r.add(name, cmp.Or(v.Text(), "block"))
	case "sourceKey":
		r.add(name, v.Text())
		if v.Text() != "" && r.isChosen(v.Text()) {
			r.readOpenBucket()
		}
	case "labels", "rules":
		for _, row := range v.Elems {
			r.add(name+"("+at(row, 0).Text()+")", words(row))
		}
	}
}

// readOpenBucket needs RedisTimeSeries 1.8 or later.
func (r *reading) readOpenBucket() {
	r.askOr(func(sample reply) {
		r.bucketSum = r.add("open-bucket", at(sample, 0).Text()+" "+number(at(sample, 1).Text()))
	}, func(reply) { r.hidesBucket = true }, "TS.GET", r.key, "LATEST")
}

// dumped has the fields of a module's value by their kind. No command but DUMP shows all of a sketch or a dictionary.
// The payload is only split and decompressed, so the code that imports such values has no part in it.
type dumped struct {
	integers []uint64
	floats   []float64
	texts    []string
}

var errPayload = errors.New("its DUMP has an unknown format")

func splitPayload(payload []byte) (d dumped, err error) {
	const opEnd, opUnsigned, opDouble, opText = 0, 2, 4, 5
	in := new(rdb.Reader)
	if !in.OpenNewerPayload(payload) {
		return d, errPayload
	}
	in.KnowsModule = func(rdb.ModuleID) bool { return true }
	if _, err := in.Value(); err != nil {
		return d, err
	}
	for in.Err() == nil && len(in.Buffered()) > 0 {
		switch in.Buffered()[0] {
		case opEnd:
			return d, nil
		case opUnsigned:
			d.integers = append(d.integers, in.ModuleUnsigned())
		case opDouble:
			d.floats = append(d.floats, in.ModuleDouble())
		case opText:
			d.texts = append(d.texts, string(in.ModuleText()))
		default:
			return d, errPayload
		}
	}
	return d, errPayload
}

func (r *reading) dump(use func(dumped)) {
	r.askLarge(func(v reply) {
		var d dumped
		if d, r.Err = splitPayload([]byte(v.Str)); r.Err == nil {
			use(d)
		}
	}, func(refusal reply) {
		r.Err = fmt.Errorf("only DUMP shows all of this type, so use a file of this server: %w", respclient.ReplyError(refusal.Str))
	}, "DUMP", r.key)
}

func (r *reading) addTables(d dumped) {
	for i, table := range d.texts {
		r.add("table"+strconv.Itoa(i), checksum([]byte(table)))
	}
	r.add("parameters", checksum(fmt.Append(nil, d.integers, d.floats)))
}

// readSketch returns the reader of a type whose fields are all content. Its count is there for people.
func readSketch(infoCommand, countField string) func(*reading) {
	return func(r *reading) {
		r.ask(func(info reply) { r.add("items", info.Fields()[countField]) }, infoCommand, r.key)
		r.dump(r.addTables)
	}
}

func readTopK(r *reading) {
	r.ask(func(v reply) {
		for i := 0; i < len(v.Elems); i += 2 {
			r.addElement(v.Elems[i].Str, at(v, i+1).Text())
		}
	}, "TOPK.LIST", r.key, "WITHCOUNT")
	r.dump(func(d dumped) {
		d.texts = d.texts[:min(len(d.texts), 1)] // The heap follows the counters, and in Redis it holds pointers.
		r.addTables(d)
	})
}

// readTDigest leaves out the integers, which describe the buffer and how often it was merged.
func readTDigest(r *reading) {
	r.ask(func(info reply) { r.add("observations", info.Fields()["Observations"]) }, "TDIGEST.INFO", r.key)
	r.dump(func(d dumped) { r.add("centroids", checksum(fmt.Append(nil, d.floats))) })
}

func readSuggestions(r *reading) {
	r.dump(func(d dumped) {
		if len(d.texts) != 2*len(d.floats) {
			r.Err = errPayload
			return
		}
		for i, score := range d.floats {
			text, payload := strings.TrimSuffix(d.texts[2*i], "\x00"), strings.TrimSuffix(d.texts[2*i+1], "\x00")
			r.addElement(text, fmt.Sprint(float32(score), " ", payload))
		}
	})
}
