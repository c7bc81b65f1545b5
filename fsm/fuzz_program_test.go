package fsm

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// program interprets fuzzer input as a sequence of choices, which are 0 once the input runs out. Every input is thus a
// valid program, and changing a byte changes one choice.
type program struct{ rest []byte }

func (p *program) byte() byte {
	if len(p.rest) == 0 {
		return 0
	}
	b := p.rest[0]
	p.rest = p.rest[1:]
	return b
}

// below chooses a number in [0, n).
func (p *program) below(n int) int {
	if n <= 1<<8 {
		return int(p.byte()) % n
	}
	return (int(p.byte())<<8 | int(p.byte())) % n
}

func (p *program) bytes(n int) string {
	n = min(n, len(p.rest))
	s := string(p.rest[:n])
	p.rest = p.rest[n:]
	return s
}

// appendChoice is the inverse of below.
func appendChoice(dst []byte, i, n int) []byte {
	if n > 1<<8 {
		dst = append(dst, byte(i>>8))
	}
	return append(dst, byte(i))
}

// vocabulary holds the calls and words of all behaviour scripts. Every command must have a script, so new commands are
// fuzzed automatically.
type vocabulary struct {
	names  []string // command names, sorted
	calls  map[string][][]string
	script []scriptCall // in the order of the scripts
	words  []string
}

// scriptCall is the n-th call of a command.
type scriptCall struct {
	name string
	n    int
}

const vocabularyWordMax = 64 // bytes; longer words are longWords

// feedCalls are in no behaviour script, because Redis has no feeds to compare them with.
var feedCalls = strings.Split(strings.ReplaceAll(`FEED CREATE f MAXBYTES 64kb WHOLE 8
	XGROUP CREATE # g 0
	FEED CREATE other PREFIX 2 a b DB 0 OLD MAXAGE 1 ONFULL REFUSE SCANRATE 5 MAXBYTES 100kb
	FEED CREATE names NOVALUES MAXBYTES 64kb
	MSET a 1 b 2 c 3
	FEED ALTER f OLD ONFULL REFUSE MAXBYTES 80kb
	FEED SCAN f
	FEED _APPLY other 7 MAXBYTES 64kb
	FEED _INHERIT f inherited
	XGROUP CREATE # inherited $
	FEED GET f a
	FEED INFO f
	FEED LIST
	FEED HELP
	XREADGROUP GROUP g c COUNT 2 STREAMS # >
	XREADGROUP GROUP g d BLOCK 0 NOACK STREAMS # >
	XREADGROUP GROUP g c BLOCK 0 CLAIM 10 STREAMS # >
	XREADGROUP GROUP g c STREAMS # 0
	XREAD COUNT 2 STREAMS # __feed__:other 0 1700000000005-0
	XRANGE # - +
	XREVRANGE # + (1700000000002-0
	XPENDING # g - + 10
	XAUTOCLAIM # g d 0 0
	XCLAIM # g c 0 1700000000003-1 FORCE
	XNACK # g FAIL IDS 1 1700000000003-1
	XACK # g 1700000000003-1 1700000000003-2
	XINFO STREAM # FULL
	XGROUP DELCONSUMER # g d
	XGROUP SETID # g $
	XGROUP SETID # g 0
	XGROUP DESTROY # g
	XADD # * op put
	FEED ALTER f NOOLD ONFULL DROP MAXBYTES 64kb MAXAGE 1
	FEED DROP f`, "#", fedStream), "\n")

// dumpOfV is what DUMP gives for the string "v".
const dumpOfV = "\x00\x01\x76\x0a\x00\x91\x08\xce\xb2\x19\x38\x8a\xce"

// restoreCalls are in no behaviour script either, because Redis keeps no record of a restore.
var restoreCalls = [][]string{
	{"RESTORE-RECORD", "OPEN", "undo", "first", "4", "note"},
	{"DEL", "a", "b"},
	{"RESTORE-ONCE", "a", "0", dumpOfV, "first", "0"},
	{"RENAME-ONCE", "a", "b", "first", "1"},
	{"RESTORE-RECORD", "MARKS", "undo"},
	{"RESTORE-RECORD", "OPEN", "undo", "second", "4", "note"},
	{"RESTORE-ONCE", "a", "0", dumpOfV, "second", "0"},
	{"RESTORE-ONCE", "c", "1700000000001", dumpOfV, "second", "2"},
	{"RESTORE-RECORD", "LIST"},
	{"RESTORE-RECORD", "DROP", "undo"},
}

var loadVocabulary = sync.OnceValues(func() (*vocabulary, error) {
	scripts, err := replytest.Load("testdata/script")
	if err != nil {
		return nil, err
	}
	v := &vocabulary{calls: map[string][][]string{}, words: slices.Clone(fuzzWords)}
	for _, s := range scripts {
		if _, err := s.Run((*vocabularyTarget)(v)); err != nil {
			return nil, err
		}
	}
	for _, line := range feedCalls {
		_, _ = (*vocabularyTarget)(v).Do(strings.Fields(line)...) // It never fails.
	}
	for _, args := range restoreCalls {
		_, _ = (*vocabularyTarget)(v).Do(args...)
	}
	for name, calls := range v.calls {
		v.names = append(v.names, name)
		for _, w := range slices.Concat(calls...) {
			if len(w) <= vocabularyWordMax {
				v.words = append(v.words, w)
			}
		}
	}
	slices.Sort(v.names)
	slices.Sort(v.words)
	v.words = slices.Compact(v.words)
	return v, nil
})

func newVocabulary(t testing.TB) *vocabulary {
	t.Helper()
	v, err := loadVocabulary()
	testenv.Must(t, err)
	return v
}

// only restricts the vocabulary to one group. The generic and server groups also get string commands to create keys.
func (v *vocabulary) only(group string) *vocabulary {
	part := *v
	part.names = slices.DeleteFunc(slices.Clone(v.names), func(name string) bool {
		g := testTable().Get(name).Group
		return g != group && (g != "string" || group != "generic" && group != "server")
	})
	return &part
}

// vocabularyTarget records what scripts send. It always replies with an empty last page, which ends their scan loops.
type vocabularyTarget vocabulary

func (v *vocabularyTarget) Open() (replytest.Conn, error) { return v, nil }
func (*vocabularyTarget) Wait(time.Duration)              {}
func (*vocabularyTarget) Close() error                    { return nil }

// vocabularyMu is needed because scripts send some commands from other goroutines.
var vocabularyMu sync.Mutex

func (v *vocabularyTarget) Do(args ...string) (respclient.Value, error) {
	vocabularyMu.Lock()
	defer vocabularyMu.Unlock()
	if spec := testTable().Lookup(words(args...)); spec != nil && spec.InFSM() && spec.ArityOK(len(args)) {
		v.script = append(v.script, scriptCall{spec.Name, len(v.calls[spec.Name])})
		v.calls[spec.Name] = append(v.calls[spec.Name], slices.Clone(args))
	}
	zero := respclient.Value{Kind: respclient.Bulk, Str: "0"}
	return respclient.Value{Kind: respclient.Array, Elems: []respclient.Value{zero, {Kind: respclient.Array}}}, nil
}

// fuzzKeys is short so that calls often share keys.
var fuzzKeys = []string{"a", "b", "c", "d", "e", "\x00\xff\r\n"}

// fuzzWords are edge cases that the scripts might lack.
var fuzzWords = []string{
	"", "0", "1", "-1", "2", "10", "100", "9223372036854775807", "-9223372036854775808", "9223372036854775808",
	"1e3", "0.1", "-0", "+1", " 1", "0x10", "nan", "inf", "-inf", "1e308", "17976931348623157e292", "3.0e-400",
	"a\x00\xff", "\r\n", "*", "[a-", "[^a]*", "\\", "**************a", strings.Repeat("x", 50),
	"1700000000001", "1700000001", "18446744073709551615",
}

// longWords make strings that are changed in place (blobs), some with holes.
var longWords = []string{
	strings.Repeat("long", 9000), strings.Repeat("\x00", 40000), strings.Repeat("x", store.BlobBytesMin),
	strings.Repeat("\x00", store.ChunkBytes) + "end",
}

// call chooses a call from the vocabulary and mutates it. It returns the zero Call if the result is invalid.
func (p *program) call(v *vocabulary, now int64) command.Call {
	args := slices.Clone(p.scriptCall(v))
	spec := testTable().Lookup(words(args...))
	args = p.change(v, spec, args, now)
	c := command.Call{Args: words(args...), Spec: testTable().Lookup(words(args...)), DB: p.db()}
	if c.Spec != spec || !spec.ArityOK(len(args)) { // the server refuses it before the log
		return command.Call{}
	}
	tame(&c)
	return c
}

// scriptCall chooses a command and one of its calls from the scripts.
func (p *program) scriptCall(v *vocabulary) []string {
	calls := v.calls[v.names[p.below(len(v.names))]]
	return calls[p.below(len(calls))]
}

// appendCall appends the choices that reproduce a script's call in database 0.
func (v *vocabulary) appendCall(dst []byte, c scriptCall) []byte {
	at, _ := slices.BinarySearch(v.names, c.name)
	dst = appendChoice(append(dst, opCall), at, len(v.names))
	return append(appendChoice(dst, c.n, len(v.calls[c.name])), 0, 0, 0) // no change, database 0, the end of a proposal
}

// fuzzDBs is how many databases the fleet has.
const fuzzDBs = 4

// db chooses a database: usually the first, and occasionally one that does not exist.
func (p *program) db() int {
	return []int{0, 0, 0, 0, 0, 0, 0, 1, 1, fuzzDBs - 1, fuzzDBs, 1 << 40}[p.below(12)]
}

// change mutates a call by substituting shared keys and by replacing, adding or dropping arguments. Choice 0 changes
// nothing.
func (p *program) change(v *vocabulary, spec *command.Spec, args []string, now int64) []string {
	changes := p.below(8)
	if changes == 0 {
		return args
	}
	if refs, err := spec.FindKeys(words(args...)); err == nil {
		for _, ref := range refs {
			if key := fuzzKeys[p.below(len(fuzzKeys))]; args[ref.Pos] != fedStream {
				args[ref.Pos] = key
			}
		}
	}
	fixed := strings.Count(spec.Name, "|") + 1 // the name
	if n := len(args) - fixed; changes >= 4 && n > 0 {
		i := fixed + p.below(n)
		args[i] = p.word(v, args[i], now)
	}
	if changes == 7 {
		for i := fixed; i < len(args); i++ {
			args[i] = p.word(v, args[i], now)
		}
	}
	if changes < 5 || spec.Arity > 0 {
		return args
	}
	switch p.below(3) {
	case 0:
		args = append(args, p.word(v, "", now))
	case 1:
		args = args[:max(fixed, len(args)-1)]
	case 2: // options of another call
		other := p.scriptCall(v)
		args = append(args, other[p.below(len(other)):]...)
	}
	return args
}

// word chooses a replacement for the argument was.
func (p *program) word(v *vocabulary, was string, now int64) string {
	switch p.below(8) {
	case 0:
		return fuzzKeys[p.below(len(fuzzKeys))]
	case 1:
		return fuzzWords[p.below(len(fuzzWords))]
	case 2: // a deadline near log time
		return strconv.FormatInt(now+int64(p.below(256))-128, 10)
	case 3:
		return strconv.FormatInt(now/1000+int64(p.below(256))-128, 10)
	case 4:
		return strconv.Itoa(int(int8(p.byte())))
	case 5:
		n := p.below(20)
		if n < len(longWords) {
			return longWords[n]
		}
		return p.bytes(n)
	case 6: // a nearby number
		if n, err := strconv.ParseInt(was, 10, 64); err == nil {
			return strconv.FormatInt(n+int64(int8(p.byte())), 10)
		}
		return was + p.bytes(1)
	}
	return v.words[p.below(len(v.words))]
}

// offsetMax bounds the strings that programs make. Longer ones are allowed, and slow to reply and to compare;
// TestSparseStringSnapshotSize has one of the longest.
const offsetMax = 1 << 20

// tame shrinks the offsets of a valid call that would take seconds.
func tame(c *command.Call) {
	switch c.Spec.Name {
	case "setrange":
		tameOffset(c.Args[2:3], 1)
	case "setbit":
		tameOffset(c.Args[2:3], 8)
	case "bitfield":
		tameOffset(c.Args[2:], 8)
	}
}

// tameOffset reduces offsets that count perByte units per byte. After "#" a unit can be up to 64 bits.
func tameOffset(args [][]byte, perByte int64) {
	for i, arg := range args {
		digits, limit := arg, int64(offsetMax)*perByte
		if len(arg) > 0 && arg[0] == '#' {
			digits, limit = arg[1:], limit/64
		}
		if n, ok := command.ParseInt(digits); ok && n > limit && n < StringBytesMax*perByte {
			args[i] = strconv.AppendInt(arg[:len(arg)-len(digits):len(arg)-len(digits)], n%limit, 10)
		}
	}
}
