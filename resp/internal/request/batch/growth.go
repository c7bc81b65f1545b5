package batch

import (
	"math"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// growth foresees the large values that the writes of a step may make although their arguments are small. A read is
// estimated before those writes have run, so in "SETBIT k 160000000 1, BITCOUNT k" the estimate alone sees no work.
//
// Only the reads of the affected keys are held back, and only by large values. So a pipeline that repeats
// "SUNIONSTORE tmp a b, SMEMBERS tmp, DEL tmp" with small sets does not pay a commit for each repetition.
type growth struct {
	// byKey has the bytes by which a key may have grown. It ignores databases, between which MOVE and COPY take values.
	byKey map[string]int
	// anyKey is the growth by writes that name no key, and largest is the most that byKey has.
	anyKey, largest int
	// noted counts the items of the step that have been looked at. A step without reads never pays for that.
	noted int
}

// unboundedBytes stands for a value that may have any size.
const unboundedBytes = math.MaxInt32

// under returns the bytes by which the earlier items of the step may have grown what a read works on. ok is false if
// Node.Estimate could not answer without waiting.
func (g *growth) under(read *Item, node Node, earlier []Item) (bytes int, ok bool) {
	if !read.Has(growsWithValue) {
		return 0, true
	}
	for ; g.noted < len(earlier); g.noted++ {
		if it := &earlier[g.noted]; it.Kind == Write {
			for c := range it.Calls {
				if !g.note(c, node) {
					return 0, false
				}
			}
		}
	}
	for c := range read.Calls {
		if growsWithValue(c.Spec) {
			bytes += g.of(c)
		}
	}
	return bytes, true
}

// growsWithValue reports whether the work or the reply of a read can grow with the size of a value.
func growsWithValue(spec *command.Spec) bool {
	return !spec.Is(command.Fast) || spec.Name == "get" || spec.Name == "mget"
}

// of returns the growth of all keys of a call.
func (g *growth) of(c *command.Call) int {
	if g.largest == 0 || !c.Spec.NamesAllKeys() {
		return g.anyKey + g.largest
	}
	bytes := g.anyKey
	refs, _ := c.Spec.FindKeys(c.Args)
	for _, ref := range refs {
		bytes += g.byKey[string(c.Args[ref.Pos])]
	}
	return min(bytes, unboundedBytes)
}

func (g *growth) note(write *command.Call, node Node) (ok bool) {
	bytes, copies := sizeMadeBy(write), copiesValues(write.Spec)
	if bytes == 0 && !copies {
		return true
	}
	present, ok := node.Estimate(write)
	if copies {
		bytes = present.Bytes + g.of(write)
	} else {
		bytes -= present.Bytes // The estimate of a read sees that much.
	}
	if bytes <= 0 {
		return ok
	}
	refs, _ := write.Spec.FindKeys(write.Args)
	if len(refs) == 0 {
		g.anyKey = max(g.anyKey, bytes)
	}
	if g.byKey == nil {
		g.byKey = map[string]int{}
	}
	for _, ref := range refs {
		if key := write.Args[ref.Pos]; ref.Flags&(command.RW|command.OW) != 0 && bytes > g.byKey[string(key)] {
			g.byKey[string(key)], g.largest = bytes, max(g.largest, bytes)
		}
	}
	return ok
}

// copiesValues reports whether a write can make a value that is about as large as those of its keys together.
func copiesValues(spec *command.Spec) bool {
	switch spec.Name {
	case "copy", "rename", "renamenx", "move", "swapdb", "bitop", "sort", "georadius", "georadiusbymember", "tdigest.merge":
		return true
	}
	return strings.HasSuffix(spec.Name, "store") && spec.Name != "restore" && spec.HasKeys()
}

// sizeMadeBy returns the size that a write's arguments can give to the value of its key, or 0 for a write whose value
// grows only by about as much as its arguments take.
func sizeMadeBy(c *command.Call) int {
	const (
		expansionMax = 100 // of a compressed payload
		fieldBits    = 64  // the widest field of BITFIELD
	)
	switch c.Spec.Name {
	case "setrange":
		return offset(c.Args[2])
	case "setbit":
		return offset(c.Args[2]) / 8
	case "bitfield":
		bits := 0
		for i := 2; i+2 < len(c.Args); i++ {
			if operation := string(c.Args[i]); !strings.EqualFold(operation, "set") && !strings.EqualFold(operation, "incrby") {
				continue
			}
			if at := c.Args[i+2]; len(at) > 0 && at[0] == '#' {
				bits = max(bits, fieldBits*offset(at[1:]))
			} else {
				bits = max(bits, offset(at))
			}
		}
		return bits / 8
	case "restore":
		return expansionMax * len(c.Args[3])
	case "bf.reserve", "cf.reserve", "topk.reserve", "cms.initbydim", "cms.initbyprob":
		return unboundedBytes
	}
	return 0
}

// offset returns 0 for an argument that the command will refuse.
func offset(arg []byte) int {
	n, _ := command.ParseInt(arg)
	return int(min(max(n, 0), unboundedBytes))
}
