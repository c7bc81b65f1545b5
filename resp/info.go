package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var infoCommands = []entry{
	serverEntry("info [section...]", -1, anyTime, "1.0.0", info, "Describes the server, by sections.").
		withCategories("dangerous").
		withTips("nondeterministic_output", "request_policy:all_shards", "response_policy:special"),
}

// infoText builds the reply of INFO.
type infoText struct {
	strings.Builder
	mode string // redis_mode
}

// field writes "name:value".
func (t *infoText) field(name string, value any) {
	t.WriteString(name)
	t.WriteByte(':')
	switch v := value.(type) {
	case string:
		t.WriteString(oneLine(v))
	case int64:
		t.WriteString(strconv.FormatInt(v, 10))
	case uint64:
		t.WriteString(strconv.FormatUint(v, 10))
	case int:
		t.WriteString(strconv.Itoa(v))
	default:
		fmt.Fprint(t, v)
	}
	t.WriteString("\r\n")
}

// oneLine keeps untrusted text, such as a node id or a script's error, from injecting further fields.
func oneLine(s string) string {
	if !strings.ContainsAny(s, "\r\n") {
		return s
	}
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(s)
}

// flag writes a boolean field as 0 or 1.
func (t *infoText) flag(name string, is bool) {
	n := 0
	if is {
		n = 1
	}
	t.field(name, n)
}

// zeros writes fields of Redis that do not apply to this server.
func (t *infoText) zeros(names ...string) {
	for _, n := range names {
		t.field(n, 0)
	}
}

type infoSection struct {
	name, title string
	// extra sections are part of all and everything, but not of default.
	extra bool
	write func(s *Server, t *infoText)
}

// infoSections are in Redis 7.0's order, followed by Redoubt's own.
var infoSections = []infoSection{
	{"server", "Server", false, infoServer},
	{"clients", "Clients", false, infoClients},
	{"memory", "Memory", false, infoMemory},
	{"persistence", "Persistence", false, infoPersistence},
	{"stats", "Stats", false, infoStats},
	{"replication", "Replication", false, infoReplication},
	{"cpu", "CPU", false, infoCPU},
	{"modules", "Modules", false, func(*Server, *infoText) {}},
	{"commandstats", "Commandstats", true, infoCommandStats},
	{"errorstats", "Errorstats", false, infoErrorStats},
	{"latencystats", "Latencystats", true, infoLatencyStats},
	{"cluster", "Cluster", false, infoCluster},
	{"keyspace", "Keyspace", false, infoKeyspace},
	{"raft", "Raft", false, infoRaft},
}

// wants reports whether an argument of INFO selects the section.
func (sec *infoSection) wants(word string) bool {
	switch word {
	case "default":
		return !sec.extra
	case "all", "everything":
		return true
	}
	return word == sec.name
}

func info(c *conn, args [][]byte) {
	words := []string{"default"}
	if len(args) > 1 {
		words = words[:0]
		for _, a := range args[1:] {
			words = append(words, strings.ToLower(string(a)))
		}
	}
	if c.answersAsSentinel() {
		c.w.Verbatim("txt", c.srv.sectionsText(sentinelSections, "sentinel", words))
		return
	}
	c.w.Verbatim("txt", c.srv.infoText(words))
}

// infoText returns the selected sections, each once and in the usual order.
func (s *Server) infoText(words []string) string {
	return s.sectionsText(infoSections, s.mode(), words)
}

func (s *Server) sectionsText(sections []infoSection, mode string, words []string) string {
	t := infoText{mode: mode}
	for i := range sections {
		sec := &sections[i]
		if !slices.ContainsFunc(words, sec.wants) {
			continue
		}
		if t.Len() > 0 {
			t.WriteString("\r\n")
		}
		t.WriteString("# " + sec.title + "\r\n")
		sec.write(s, &t)
	}
	return t.String()
}

// humanBytes formats a size as Redis does, with two decimals and a unit.
func humanBytes(n int64) string {
	const units = "BKMGTPE"
	if n < 1024 {
		return strconv.FormatInt(n, 10) + "B"
	}
	f, u := float64(n), 0
	for f >= 1024 && u < len(units)-1 {
		f /= 1024
		u++
	}
	return strconv.FormatFloat(f, 'f', 2, 64) + units[u:u+1]
}

// ratio formats a/b with two decimals. It returns 0.00 unless b is positive.
func ratio(a, b int64) string {
	if b <= 0 {
		return "0.00"
	}
	return strconv.FormatFloat(float64(a)/float64(b), 'f', 2, 64)
}

func percent(a, b int64) string { return ratio(100*a, b) + "%" }
