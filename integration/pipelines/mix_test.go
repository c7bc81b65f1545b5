package pipelines

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	stepsInMix    = 48
	familiesInMix = 5
	// The audit trail rations its lines, so more audited commands would make the test wait.
	auditedInMixMax = 6
)

// tags are the hash tags of all keys. Of two shards, one has {a} and the other has the rest.
var tags = []string{"{a}", "{b}", "{c}"}

var audited = regexp.MustCompile("(?i)FLUSH|SWAPDB|SETUSER")

// step is a template whose random choices have been made. A mix stays valid if any of its steps is left out.
type step struct {
	commands []string
	// caches and changes name a key that the step's last command caches or changes, unless it fails.
	caches, changes string
}

// shortage is a reason for which some writes of a mix are refused.
type shortage string

const (
	fullFeed   shortage = "a full feed"
	fullMemory shortage = "full memory"
)

// mix is what one connection sends.
type mix struct {
	seed     uint64
	protocol int
	// tracking has the arguments of CLIENT TRACKING, if it is on.
	tracking string
	// Few mixes are monitored, because a monitor may change how commands are executed.
	monitored bool
	// newScripts makes the scripts differ from all that the nodes have run before.
	newScripts bool
	shortage   shortage
	tags       []string
	steps      []step
}

func (m mix) String() string {
	text := fmt.Sprintf("RESP%d, tracking %q, monitored %t, new scripts %t, shortage %q",
		m.protocol, m.tracking, m.monitored, m.newScripts, m.shortage)
	for _, s := range m.steps {
		text += "\n    " + strings.Join(s.commands, "; ")
	}
	return text
}

func pick[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }

// randomMix returns the mix of a seed. The main choices take turns, so that a few consecutive seeds cover them all.
// For a proxy with shards it has neither CLIENT TRACKING nor CLIENT REPLY.
func randomMix(seed uint64, proxied, sharded bool) mix {
	proxyWithShards := proxied && sharded
	random := rand.New(rand.NewPCG(seed, 1))
	m := mix{seed: seed, protocol: 2 + random.IntN(2), monitored: seed%4 == 0, newScripts: random.IntN(3) > 0}
	turn := int(seed % uint64(len(families)))
	chosen := [][]string{plain, plain, families[2*turn%len(families)], families[(2*turn+1)%len(families)]}
	for range random.IntN(familiesInMix) {
		chosen = append(chosen, pick(random, families))
	}
	switch {
	case !proxyWithShards && seed%3 == 1:
		m.protocol = 3
		m.tracking = trackingModes[seed/3%uint64(len(trackingModes))]
		chosen = append(chosen, cachedReads, cachedReads, cachedWrites)
	case !proxyWithShards && seed%9 == 2:
		chosen = append(chosen, silenced)
	case seed%9 == 5:
		chosen = append(chosen, protocols)
	}
	if !sharded && seed%7 == 3 {
		m.shortage = []shortage{fullFeed, fullMemory}[seed%2]
		chosen = append(chosen, refusable, refusable)
	}
	m.tags = tags[random.IntN(len(tags)):]
	for auditedLeft := auditedInMixMax; len(m.steps) < stepsInMix; {
		template := pick(random, pick(random, chosen))
		if proxied && template == usedBeforeLoading {
			continue
		}
		if count := len(audited.FindAllString(template, -1)); count <= auditedLeft {
			auditedLeft -= count
			m.steps = append(m.steps, m.randomStep(random, template, pick(random, m.tags), len(m.steps)+1))
		}
	}
	return m
}

// delicateMix has each of the delicate sequences. A first step lets the connection's buffers and batches grow.
func delicateMix(monitored bool) mix {
	random := rand.New(rand.NewPCG(0, 1))
	m := mix{protocol: 2, monitored: monitored, newScripts: true, tags: tags[1:2]}
	warmUp := "ECHO $large" + strings.Repeat("; INCR $k; GET $k; GET $k2", 8)
	for i, template := range append([]string{warmUp}, delicate...) {
		m.steps = append(m.steps, m.randomStep(random, template, m.tags[0], i+1))
	}
	return m
}

// cachingMix changes a cached key in each way, in front of each kind of neighbour.
func cachingMix() mix {
	random := rand.New(rand.NewPCG(0, 1))
	m := mix{protocol: 3, tracking: "ON", tags: tags[1:2]}
	for _, write := range cachedWrites[1:] {
		for _, neighbour := range neighbours {
			for _, template := range []string{"GET $cached", "WAIT 0 0", write, neighbour} { // WAIT leaves the write alone.
				m.steps = append(m.steps, m.randomStep(random, template, m.tags[0], 1))
			}
		}
	}
	return m
}

// randomStep fills in a template. It leaves the words that are long or differ between runs to sources.arguments.
func (m mix) randomStep(random *rand.Rand, template, tag string, n int) (s step) {
	// The cached key changes as the mix goes on, so that later invalidations do not hide one that is missing.
	cached := fmt.Sprint(tag, "cached", n/8)
	switch {
	case slices.Contains(cachedWrites, template):
		s.changes = cached
	case !slices.Contains(cachedReads, template):
	case strings.Contains(m.tracking, "OPTOUT") && random.IntN(3) == 0:
		template = "CLIENT CACHING NO; " + template
	case strings.Contains(m.tracking, "OPTIN"):
		template = "CLIENT CACHING YES; " + template
		s.caches = cached
	default:
		s.caches = cached
	}
	key := random.IntN(2)
	words := map[string]string{
		"k": fmt.Sprint(tag, "k", key), "k2": fmt.Sprint(tag, "k", 1-key), "far": pick(random, tags) + "k0", "cached": cached,
		"list": tag + "list", "hash": tag + "hash", "stream": tag + "stream", "n": strconv.Itoa(n),
		"page": "page" + tag, "ranking": "ranking" + tag, "secret": "secret" + tag, "full": "full" + tag,
		"large": "$large",
	}
	for command := range strings.SplitSeq(template, "; ") {
		if name := strings.TrimPrefix(command, "!"); classes[name] != nil {
			command = strings.Replace(command, name, pick(random, classes[name]), 1)
		}
		command = strings.ReplaceAll(command, ":fresh", ":fresh$n")
		s.commands = append(s.commands, os.Expand(command, func(word string) string {
			if word == "bit" {
				return strconv.Itoa(random.IntN(2))
			}
			return words[word]
		}))
	}
	return s
}

// shrink leaves out as many steps as it can while the mix still fails.
func (m mix) shrink(fails func(mix) bool) mix {
	for size := len(m.steps) / 2; size > 0; size /= 2 {
		for end := len(m.steps); end >= size; end -= size {
			smaller := m
			smaller.steps = slices.Concat(m.steps[:end-size], m.steps[end:])
			if fails(smaller) {
				m = smaller
			}
		}
	}
	return m
}
