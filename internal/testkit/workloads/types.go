package workloads

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// element is one addition to a value. Its text has the form <number:padding>.
type element struct {
	number int
	text   string
	state  state
}

// time places an element in a time series. The elements of a value have distinct times, and most of them come late.
func (e *element) time() string { return strconv.Itoa(e.number * 7 % (elementsMax + 1)) }

// value names a key, or for an index a group of documents.
type value struct {
	// prefix is the client's Options.Prefix, and name has only letters and digits.
	prefix, name string
}

func (v value) key() string { return v.prefix + v.name }

// valueType says how to use one type of value as a set of elements.
type valueType struct {
	// name is the reply to TYPE, unless this is a kind of index.
	name string
	// define is set for an index, and returns the command that creates it.
	define func(prefix string) []string
	// create is set if a value must be created before its first addition.
	create func(v value, _ []*element) []string
	add    func(v value, e *element) []string
	// remove is nil if the type cannot remove an element.
	remove func(v value, e *element) []string
	read   func(v value, sent []*element) []string
	// parse returns the texts of the elements in the reply to read. If it is nil, the reply has them literally.
	parse func(reply []string, sent []*element) []string
	// keys returns the keys that make up a value. If it is nil there is one.
	keys func(v value, sent []*element) []string
}

var elementText = regexp.MustCompile(`<[^<>]*>`)

func (t *valueType) found(reply []string, sent []*element) (texts []string) {
	if t.parse != nil {
		return t.parse(reply, sent)
	}
	for _, s := range reply {
		texts = append(texts, elementText.FindAllString(s, -1)...)
	}
	return texts
}

// form returns a function that fills in the words KEY, NUMBER, WHEN and TEXT of a command.
func form(command string) func(v value, e *element) []string {
	return func(v value, e *element) []string {
		words := strings.Fields(command)
		for i, w := range words {
			w = strings.Replace(w, "NUMBER", strconv.Itoa(e.number), 1)
			w = strings.Replace(w, "WHEN", e.time(), 1)
			words[i] = strings.Replace(strings.ReplaceAll(w, "KEY", v.key()), "TEXT", e.text, 1)
		}
		return words
	}
}

func reading(command string) func(v value, _ []*element) []string {
	return func(v value, _ []*element) []string { return form(command)(v, &element{}) }
}

// types has an entry for each type that the state machine registers. A test checks that.
var types = []*valueType{
	{name: "string", add: form("APPEND KEY TEXT"), read: reading("GET KEY")},
	{name: "hash", add: form("HSET KEY NUMBER TEXT"), remove: form("HDEL KEY NUMBER"), read: reading("HVALS KEY")},
	{name: "list", add: form("RPUSH KEY TEXT"), remove: form("LREM KEY 1 TEXT"), read: reading("LRANGE KEY 0 -1")},
	{name: "set", add: form("SADD KEY TEXT"), remove: form("SREM KEY TEXT"), read: reading("SMEMBERS KEY")},
	{name: "zset", add: form("ZADD KEY NUMBER TEXT"), remove: form("ZREM KEY TEXT"), read: reading("ZRANGE KEY 0 -1")},
	{name: "stream", add: form("XADD KEY NUMBER-1 f TEXT"), remove: form("XDEL KEY NUMBER-1"), read: reading("XRANGE KEY - +")},
	{
		name: "ReJSON-RL",
		add:  form(`JSON.MERGE KEY $ {"eNUMBER":["TEXT"]}`), remove: form("JSON.DEL KEY $.eNUMBER"), read: reading("JSON.GET KEY"),
	},
	{
		// The filter stays nearly empty, because a small or full one has false positives whatever its ERROR.
		name: "MBbloom--", add: form("BF.INSERT KEY CAPACITY 1000 ERROR 1e-9 ITEMS TEXT"), read: askFor("BF.MEXISTS", "TEXT"),
		parse: parseCounts,
	},
	{
		name: "trietype0", add: form("FT.SUGADD KEY eNUMBER 1 PAYLOAD TEXT"), remove: form("FT.SUGDEL KEY eNUMBER"),
		read: reading("FT.SUGGET KEY e MAX 100000 WITHPAYLOADS"),
	},
	{
		// The next two count numbers, since those of one value are known to share no fingerprint and not all counters.
		name: "MBbloomCF", add: form("CF.INSERT KEY CAPACITY 10000 ITEMS NUMBER"), remove: form("CF.DEL KEY NUMBER"),
		read: askFor("CF.MEXISTS", "NUMBER"), parse: parseCounts,
	},
	{
		name: "CMSk-TYPE", create: reading("CMS.INITBYDIM KEY 500 4"), add: form("CMS.INCRBY KEY NUMBER 1"),
		read: askFor("CMS.QUERY", "NUMBER"), parse: parseCounts,
	},
	{
		// Items often share a cell, which takes chance, but all eight for one item in ten billion.
		name: "TopK-TYPE", create: reading("TOPK.RESERVE KEY 20 256 8 0.9"), add: form("TOPK.ADD KEY TEXT"),
		read: reading("TOPK.LIST KEY"),
	},
	{name: "TDIS-TYPE", create: reading("TDIGEST.CREATE KEY"), add: form("TDIGEST.ADD KEY NUMBER"), read: askRanks, parse: parseRanks},
	{
		// It is found by its label, and so on all shards.
		name: "TSDB-TYPE", add: form("TS.ADD KEY WHEN 1 DUPLICATE_POLICY SUM CHUNK_SIZE 48 UNCOMPRESSED LABELS of KEY"),
		remove: form("TS.DEL KEY WHEN WHEN"), read: reading("TS.MRANGE - + FILTER of=KEY GROUPBY of REDUCE sum"), parse: parseSamples,
	},
	compaction(),
	hybridIndex(),
	index("HASH", "HASH", "owner TAG body TAG NOINDEX", "HSET KEY owner OWNER body TEXT", "HSET KEY owner nobody"),
	index("JSON", "JSON", "$.owner AS owner TAG $.body AS body TAG NOINDEX",
		`JSON.SET KEY $ {"owner":"OWNER","body":"TEXT"}`, `JSON.SET KEY $.owner "nobody"`),
}

// askFor returns the read that names each element, by the word TEXT or NUMBER.
func askFor(command, word string) func(v value, sent []*element) []string {
	return func(v value, sent []*element) []string {
		words := []string{command, v.key()}
		for _, e := range sent {
			words = append(words, form(word)(v, e)...)
		}
		return words
	}
}

// parseCounts reads a reply that says for each element whether, or how often, the value has it.
func parseCounts(reply []string, sent []*element) (texts []string) {
	for i, answer := range reply[:min(len(reply), len(sent))] {
		n, _ := strconv.Atoi(strings.Replace(answer, "true", "1", 1))
		texts = append(texts, slices.Repeat([]string{sent[i].text}, n)...)
	}
	return texts
}

// askRanks asks a t-digest how many values lie below the halves around each number. So few values are never joined.
func askRanks(v value, sent []*element) []string {
	words := []string{"TDIGEST.RANK", v.key(), "0.5"}
	for _, e := range sent {
		words = append(words, fmt.Sprint(e.number, ".5"))
	}
	return words
}

func parseRanks(reply []string, sent []*element) []string {
	var counts []string
	below := 0
	for _, answer := range reply[1:] {
		rank, _ := strconv.Atoi(answer) // It is negative if no value lies below.
		counts = append(counts, strconv.Itoa(max(rank-below, 0)))
		below = max(rank, 0)
	}
	return parseCounts(counts, sent)
}

// parseSamples reads samples whose times are those of elements, and whose values count them.
func parseSamples(reply []string, sent []*element) (texts []string) {
	isName := func(s string) bool { return strings.Trim(s, "0123456789") != "" || s == "" }
	for sample := range slices.Chunk(slices.DeleteFunc(slices.Clone(reply), isName), 2) {
		if i := slices.IndexFunc(sent, func(e *element) bool { return e.time() == sample[0] }); i >= 0 {
			texts = append(texts, parseCounts(sample[1:], sent[i:])...)
		} else {
			texts = append(texts, fmt.Sprint(sample))
		}
	}
	return texts
}

// compaction is a time series that is read only through the destination of its rule. An element is two samples
// whose sum is 1, so a batch that is half stored shows.
func compaction() *valueType {
	const script = `redis.call('TS.CREATE', KEYS[1], 'DUPLICATE_POLICY', 'SUM') redis.call('TS.CREATE', KEYS[2])
		return redis.call('TS.CREATERULE', KEYS[1], KEYS[2], 'AGGREGATION', 'sum', 1)`
	keys := reading("KEY{KEY} KEY{KEY}:sums") // A hash tag in the prefix comes first.
	return &valueType{
		name: "compaction", keys: keys, parse: parseSamples,
		create: func(v value, _ []*element) []string { return append([]string{"EVAL", script, "2"}, keys(v, nil)...) },
		add:    form("TS.MADD KEY{KEY} WHEN 0.5 KEY{KEY} WHEN 0.5"), remove: form("TS.DEL KEY{KEY} WHEN WHEN"),
		read: reading("TS.RANGE KEY{KEY}:sums - + LATEST"),
	}
}

// index returns the type whose values are the documents of one owner. Every second document leaves by an update and not
// by DEL, because a search skips keys that are gone, which would hide a stale entry.
func index(label, on, schema, add, disown string) *valueType {
	name := func(prefix string) string { return prefix + label }
	document := func(v value, e *element) value {
		return value{prefix: name(v.prefix), name: fmt.Sprint(":", v.name, ":", e.number)}
	}
	return &valueType{
		name: "index on " + label,
		define: func(prefix string) []string {
			return strings.Fields(fmt.Sprintf("FT.CREATE %[1]s ON %[2]s PREFIX 1 %[1]s: SCHEMA %[3]s", name(prefix), on, schema))
		},
		add: func(v value, e *element) []string {
			return form(strings.Replace(add, "OWNER", v.name, 1))(document(v, e), e)
		},
		remove: func(v value, e *element) []string {
			if e.number%2 == 0 {
				return form(disown)(document(v, e), e)
			}
			return form("DEL KEY")(document(v, e), e)
		},
		read: func(v value, _ []*element) []string {
			return []string{"FT.SEARCH", name(v.prefix), "@owner:{" + v.name + "}", "RETURN", "1", "body", "LIMIT", "0", "1000"}
		},
		keys: func(v value, sent []*element) (keys []string) {
			for _, e := range sent {
				keys = append(keys, document(v, e).key())
			}
			return keys
		},
	}
}

// hybridIndex is read by FT.HYBRID. Its words find nothing, so every element must come through the vectors.
func hybridIndex() *valueType {
	const label = "VECTORS"
	// Printable bytes make finite numbers. So long a vector is shared with its hash, and has a code in the graph.
	pointOf := func(n int) string { return strings.Repeat(fmt.Sprintf("%03dA%03dB", n%997, n%991), 32) }
	point := pointOf(0)
	t := index(label, "HASH", "owner TAG v VECTOR SVS-VAMANA 6 TYPE FLOAT32 DIM 64 DISTANCE_METRIC L2",
		"HSET KEY owner OWNER body TEXT", "HDEL KEY v")
	addDocument := t.add
	t.add = func(v value, e *element) []string { return append(addDocument(v, e), "v", pointOf(e.number)) }
	t.read = func(v value, _ []*element) []string {
		return strings.Fields(fmt.Sprintf("FT.HYBRID %s SEARCH @owner:{nobody} VSIM @v %s KNN 2 K 1000 FILTER @owner:{%s} "+
			"COMBINE RRF 2 WINDOW 1000 LOAD 1 @body LIMIT 0 1000", v.prefix+label, point, v.name))
	}
	return t
}

// Definitions returns the commands that create the indexes for the clients with a prefix. They must have been run
// before those clients start.
func Definitions(prefix string) (commands [][]string) {
	for _, t := range types {
		if t.define != nil {
			commands = append(commands, t.define(prefix))
		}
	}
	return commands
}
