package revertmodel

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Form says how the calls of a step are sent.
type Form string

// The forms. A lapse has no calls: it lets the next deadline pass.
const (
	Plain       Form = ""
	Transaction Form = "MULTI"
	Script      Form = "EVAL"
	Lapse       Form = "LAPSE"
)

// Call is a command. A word such as "@2" stands for a deadline, and one such as "dump:x" for the DUMP of the string x.
type Call struct {
	DB    int
	Words []string
}

// Step is one write of the application, or a lapse.
type Step struct {
	Form  Form
	Calls []Call
}

func (s Step) String() string {
	const callsMax = 6
	var texts []string
	for _, c := range s.Calls[:min(len(s.Calls), callsMax)] {
		texts = append(texts, fmt.Sprintf("[%d] %s", c.DB, strings.Join(c.Words, " ")))
	}
	if len(s.Calls) > callsMax {
		texts = append(texts, fmt.Sprintf("and %d more", len(s.Calls)-callsMax))
	}
	return strings.TrimSpace(string(s.Form) + " " + strings.Join(texts, "; "))
}

// formsGroup reports whether the keys that the step changes belong together.
func (s Step) formsGroup() bool {
	return s.Form != Lapse && !slices.Contains([]string{"FLUSHDB", "FLUSHALL", "SWAPDB"}, s.Calls[0].Words[0])
}

// write runs calls, and notes the keys that they write. A key that was missing and stays so is not written.
type write struct {
	data Data
	keys []Key
}

func (w *write) put(k Key, v Value) {
	if v.exists || w.data[k].exists {
		w.keys = append(w.keys, k)
	}
	w.data.put(k, v)
}

// edit gives a key another text, and keeps its deadline.
func (w *write) edit(k Key, text string) {
	v := w.data[k]
	v.Text, v.exists = text, true
	w.put(k, v)
}

func (w *write) run(c Call) {
	name, args := c.Words[0], c.Words[1:]
	key := func(i int) Key { return Key{c.DB, args[i]} }
	switch name {
	case "SET":
		w.put(key(0), Value{Text: args[1], exists: true})
	case "RESTORE": // Any deadline that it is given has passed.
		w.put(key(0), Value{Text: strings.TrimPrefix(args[2], "dump:"), exists: args[1] == "0"})
	case "INCRBY":
		w.edit(key(0), strconv.Itoa(number(w.data[key(0)].Text)+number(args[1])))
	case "HSET":
		w.edit(key(0), args[1]+" "+args[2])
	case "RPUSH":
		w.push(key(0), args[1])
	case "LMOVE":
		w.moveElement(key(0), key(1))
	case "DEL", "UNLINK", "GETDEL":
		for i := range args {
			w.put(key(i), Value{})
		}
	case "PEXPIREAT":
		w.setDeadline(key(0), number(strings.TrimPrefix(args[1], "@")))
	case "PERSIST":
		if w.data[key(0)].Deadline != 0 {
			w.setDeadline(key(0), 0)
		}
	case "RENAME":
		w.move(key(0), key(1))
	case "RENAMENX":
		w.moveUnlessTaken(key(0), key(1))
	case "MOVE":
		w.moveUnlessTaken(key(0), Key{number(args[1]), args[0]})
	case "FLUSHDB", "FLUSHALL":
		for k := range w.data {
			if name == "FLUSHALL" || k.DB == c.DB {
				w.put(k, Value{})
			}
		}
	case "SWAPDB":
		w.swap(number(args[0]), number(args[1]))
	case "TS.CREATE":
		w.put(key(0), Value{exists: true})
	case "TS.CREATERULE":
		w.put(key(0), Value{exists: true, linked: true})
		w.put(key(1), Value{exists: true, linked: true})
	case "TS.ADD":
		w.addSample(key(0), number(args[1]), number(args[2]))
	default:
		panic("the model lacks " + name)
	}
}

func (w *write) push(k Key, element string) {
	w.edit(k, strings.TrimSpace(w.data[k].Text+" "+element))
}

func (w *write) moveElement(from, to Key) {
	if !w.data[from].exists {
		return
	}
	first, rest, more := strings.Cut(w.data[from].Text, " ")
	if more {
		w.edit(from, rest)
	} else {
		w.put(from, Value{})
	}
	w.push(to, first)
}

func (w *write) setDeadline(k Key, deadline int) {
	if v := w.data[k]; v.exists {
		v.Deadline = deadline
		w.put(k, v)
	}
}

func (w *write) move(from, to Key) {
	if v := w.data[from]; v.exists {
		w.put(from, Value{})
		w.put(to, v)
	}
}

func (w *write) moveUnlessTaken(from, to Key) {
	if !w.data[to].exists {
		w.move(from, to)
	}
}

func (w *write) swap(a, b int) {
	names := map[string]bool{}
	for k := range w.data {
		names[k.Name] = true
	}
	for name := range names {
		inA, inB := w.data[Key{a, name}], w.data[Key{b, name}]
		w.put(Key{a, name}, inB)
		w.put(Key{b, name}, inA)
	}
}

// bucketLength is that of the one rule, which sums rawSeries into sumSeries.
const bucketLength = 10

// addSample appends a sample. If that closes a bucket, the rule writes its sum.
func (w *write) addSample(k Key, time, value int) {
	source, sums := w.data[k], Key{k.DB, sumSeries}
	if bucket := time - time%bucketLength; bucket != source.bucket {
		if source.openSum > 0 && source.linked && w.data[sums].linked {
			w.edit(sums, withSample(w.data[sums].Text, source.bucket, source.openSum))
		}
		source.bucket, source.openSum = bucket, 0
	}
	source.openSum += value
	source.Text, source.exists = withSample(source.Text, time, value), true
	w.put(k, source)
}

// withSample returns a series with a sample, which replaces any of the same time.
func withSample(series string, time, value int) string {
	samples := slices.Collect(slices.Chunk(strings.Fields(series), 2))
	samples = slices.DeleteFunc(samples, func(s []string) bool { return number(s[0]) == time })
	samples = append(samples, []string{strconv.Itoa(time), strconv.Itoa(value)})
	slices.SortFunc(samples, func(a, b []string) int { return number(a[0]) - number(b[0]) })
	return strings.Join(slices.Concat(samples...), " ")
}
