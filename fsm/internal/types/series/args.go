package series

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const (
	errPrefix    = "ERR TSDB: "
	errAbsent    = errPrefix + "the key does not exist"
	errWrongType = "ERR " + command.ErrWrongType
	errNoSeries  = errPrefix + "the key is not a TSDB key"
)

// parser reads the options of a call, and keeps the first error. Its results mean nothing after one.
//
// As in Redis, an option is found wherever it stands, and other words are ignored. Libraries rely on that: they send
// IGNORE after LABELS, which takes all the remaining arguments.
type parser struct {
	call    *command.Call
	options [][]byte
	err     string
}

// newParser takes the arguments from an index on as options.
func newParser(c *command.Call, from int) parser { return parser{call: c, options: c.Args[from:]} }

// require notes an error, which gets errPrefix, unless ok is set.
func (p *parser) require(ok bool, text string) {
	if !ok && p.err == "" {
		p.err = errPrefix + text
	}
}

func (p *parser) requireArity(ok bool) {
	if !ok && p.err == "" {
		p.err = errArity(p.call)
	}
}

func errArity(c *command.Call) string {
	return "ERR wrong number of arguments for '" + c.Spec.Name + "' command"
}

// done replies with the error if there is one.
func (p *parser) done(r command.Reply) bool { return p.err == "" || sketch.Refuse(r, p.err) }

func (p *parser) index(option string) int {
	return slices.IndexFunc(p.options, func(arg []byte) bool { return engine.IsOption(arg, option) })
}

func (p *parser) has(option string) bool { return p.index(option) >= 0 }

// words are the arguments that follow an option.
type words [][]byte

// at returns nil for a missing argument.
func (w words) at(i int) []byte {
	if i >= len(w) {
		return nil
	}
	return w[i]
}

func (p *parser) after(option string) (_ words, found bool) {
	i := p.index(option)
	return p.options[i+1:], i >= 0
}

func (p *parser) integer(arg []byte, errText string) int64 {
	n, ok := command.ParseInt(arg)
	p.require(ok, errText)
	return n
}

func (p *parser) time(arg []byte, errText string) int64 {
	t := p.integer(arg, errText)
	p.require(t >= 0, errText)
	return t
}

func (p *parser) float(arg []byte, errText string) float64 {
	x, ok := sketch.ParseFloat(arg)
	p.require(ok, errText)
	return x
}

// choice returns the index of an argument among some names.
func (p *parser) choice(arg []byte, names []string, errText string) int {
	i := indexOfName(arg, names)
	p.require(i >= 0, errText)
	return max(i, 0)
}

func indexOfName(arg []byte, names []string) int {
	return slices.IndexFunc(names, func(name string) bool { return name != "" && engine.IsOption(arg, name) })
}

func (p *parser) span(from, to []byte) samples.Span {
	span := samples.Always
	if string(from) != "-" {
		span.From = p.time(from, "wrong fromTimestamp")
	}
	if string(to) != "+" {
		span.To = p.time(to, "wrong toTimestamp")
	}
	return span
}

// sample parses the time and the value of TS.ADD.
func (p *parser) sample(tx *engine.Tx, time, value []byte) samples.Sample {
	x, ok := parseValue(value)
	p.require(ok, "invalid value")
	return samples.Sample{Time: p.sampleTime(tx, time), Value: x}
}

func (p *parser) sampleTime(tx *engine.Tx, arg []byte) int64 {
	if string(arg) == "*" {
		return tx.Clock
	}
	t := p.integer(arg, "invalid timestamp")
	p.require(t >= 0, "invalid timestamp, must be a nonnegative integer")
	return t
}

// chunkSizeMax is the largest CHUNK_SIZE.
const chunkSizeMax = 1 << 20

func isChunkSize(n int64) bool { return samples.ChunkBytesMin <= n && n <= chunkSizeMax && n%8 == 0 }

// configure applies the options of TS.CREATE to a series that no key holds.
func (p *parser) configure(s *Series) {
	if args, found := p.after("labels"); found {
		s.setLabels(p.labels(args))
	}
	if args, found := p.after("retention"); found {
		s.retention = p.integer(args.at(0), "Couldn't parse RETENTION")
		if s.retention < 0 {
			p.err = cmp.Or(p.err, "TSDB: Couldn't parse RETENTION")
		}
	}
	if args, found := p.after("chunk_size"); found {
		n := p.integer(args.at(0), "Couldn't parse CHUNK_SIZE")
		p.require(isChunkSize(n), "CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]")
		s.samples.ChunkBytes = int(n)
	}
	s.samples.Plain = p.has("uncompressed")
	if args, found := p.after("encoding"); found {
		p.requireArity(len(args) > 0)
		s.samples.Plain = p.choice(args.at(0), encodingNames, "unknown ENCODING parameter") == 1
	}
	s.policy = p.policy("duplicate_policy", s.policy)
	if args, found := p.after("ignore"); found {
		s.ignoredTime = p.integer(args.at(0), "Couldn't parse IGNORE")
		s.ignoredDifference = p.float(args.at(1), "Couldn't parse IGNORE")
		p.require(s.ignoredTime >= 0 && s.ignoredDifference >= 0, "IGNORE arguments cannot be negative")
	}
}

var encodingNames = []string{"compressed", "uncompressed"}

func (p *parser) policy(option string, otherwise policy) policy {
	args, found := p.after(option)
	if !found {
		return otherwise
	}
	p.require(len(args) > 0, "Couldn't parse DUPLICATE_POLICY")
	return policy(p.choice(args.at(0), policyNames, "Unknown DUPLICATE_POLICY"))
}

const tooManyLabels = "a series has up to 1024 labels, of 1 MiB together"

func (p *parser) labels(args words) labels.Set {
	p.require(len(args)/2 <= labelsMax, tooManyLabels)
	set := make(labels.Set, min(len(args)/2, labelsMax))
	for i := range set {
		set[i] = labels.Label{Name: store.UnsafeString(args[2*i]), Value: store.UnsafeString(args[2*i+1])}
	}
	p.require(set.Bytes() <= labelBytesMax, tooManyLabels)
	if p.err != "" {
		return nil
	}
	for i, l := range set {
		p.require(l.Name != "" && l.Value != "" && !strings.ContainsAny(l.Value, "(),"), "Couldn't parse LABELS")
		set[i] = labels.Label{Name: strings.Clone(l.Name), Value: strings.Clone(l.Value)}
	}
	return set
}

// buckets parses the two arguments of AGGREGATION.
func (p *parser) buckets(args words) (bucket.Func, bucket.Grid) {
	duration := p.integer(args.at(1), "Couldn't parse AGGREGATION")
	f := p.choice(args.at(0), bucket.Names, "Unknown aggregation type")
	p.require(duration > 0, "bucketDuration must be greater than zero")
	return bucket.Func(f), bucket.Grid{Duration: duration}
}

// find looks up a series that must exist.
func find(tx *engine.Tx, key []byte, r command.Reply) (*store.Item, *Series, bool) {
	it := tx.Lookup(key)
	if it == nil {
		return nil, nil, sketch.Refuse(r, errAbsent)
	}
	s := Of(it)
	return it, s, s != nil || sketch.Refuse(r, errWrongType)
}
