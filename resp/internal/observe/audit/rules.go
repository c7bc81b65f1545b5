package audit

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// rule says how a command appears in its line.
type rule struct {
	// show returns the arguments that follow the command's name, with those hidden that must not be logged.
	show shower
	// quiet is set for an administrative command that gets no line, because it only reads or is a piece of another.
	quiet bool
	// steps is set if the first argument names a step that has a rule of its own, as "redoubt|restore|end" has.
	steps bool
	// erases is set if the command deletes data wholesale, and oneDatabase if it works on the selected database.
	erases, oneDatabase bool
	// changesShards is set if TRYAGAIN means that a request to a shard's leader was not answered.
	changesShards bool
}

// rules has the commands that get a line. One with the flag Admin gets a line even if it is missing here, with all of
// its arguments hidden. So a new command is never left out, and never leaks.
var rules = map[string]rule{
	"flushall": {show: keywords("async", "sync"), erases: true},
	"flushdb":  {show: keywords("async", "sync"), erases: true, oneDatabase: true},
	"swapdb":   {show: keywords(), erases: true},

	"acl|setuser":   {show: userRules},
	"acl|deluser":   {show: userNames},
	"acl|log":       {quiet: true, steps: true},
	"acl|log|reset": {},
	"config|set":    {show: settings},

	"function|load":    {show: library},
	"function|delete":  {show: identifiers},
	"function|flush":   {show: keywords("async", "sync"), erases: true},
	"function|restore": {show: keywords("flush", "append", "replace")},
	"function|kill":    {},
	"script|flush":     {show: keywords("async", "sync")},
	"script|kill":      {},

	"ft.dropindex":     {show: named("dd"), erases: true},
	"ft._dropindexifx": {show: named("dd"), erases: true},
	"feed|drop":        {show: named(), erases: true},

	"redoubt|admin":                  {steps: true},
	"redoubt|admin|join":             {show: fields("id", "raft_addr", "resp_addr")},
	"redoubt|admin|call-member":      {show: fields("id", "raft_addr", "resp_addr")},
	"redoubt|admin|stage-entries":    {quiet: true},
	"redoubt|admin|prepare-takeover": {},
	"redoubt|admin|expect-takeover":  {},
	"redoubt|admin|take-over":        {},
	"redoubt|import":                 {show: server("abort", "tls", "replace", "skip-unsupported"), erases: true},
	"redoubt|restore":                {quiet: true, steps: true},
	"redoubt|restore|begin":          {show: keywords()},
	"redoubt|restore|drop":           {show: keywords()},
	"redoubt|restore|end":            {show: keywords(), erases: true},
	"redoubt|restore|keys":           {show: fields("state", "kind", "from", "keys", "db", "as", "to_db", "written", "left", "outside"), erases: true},
	"restore-record":                 {quiet: true, steps: true},
	"restore-record|drop":            {show: identifiers},
	"redoubt|shards":                 {quiet: true, steps: true},
	"redoubt|shards|admin": {
		show: fields("action", "shard", "raft_addr", "migration", "source", "slots"), changesShards: true,
	},
	"cluster|migrateslots":         {show: keywords("slotsrange", "node"), changesShards: true},
	"cluster|cancelslotmigrations": {changesShards: true},
	"cluster|migration":            {quiet: true, steps: true},
	"cluster|migration|import":     {show: keywords(), changesShards: true},
	"cluster|migration|cancel":     {show: identifiers, changesShards: true},

	"replicaof":        {show: server("no", "one"), erases: true},
	"slaveof":          {show: server("no", "one"), erases: true},
	"failover":         {show: identifiers},
	"cluster|failover": {show: keywords("force", "takeover")},
	"shutdown":         {show: keywords("nosave", "save", "now", "force", "abort")},
	"debug":            {show: subcommand},
	"client|kill":      {show: identifiers},
	"client|pause":     {show: keywords("write", "all")},
	"client|unblock":   {show: keywords("timeout", "error")},
}

func init() {
	for names, r := range map[string]rule{
		`ft.create ft.alter ft.aliasadd ft.aliasupdate ft.aliasdel ft.synupdate ft.dictadd ft.dictdel ft._createifnx
		ft._alterifnx ft._aliasaddifnx ft._aliasdelifx ft._synupdate ft._dictadd ft._dictdel
		feed|create feed|alter feed|scan`: {show: named()},

		`redoubt|admin|remove redoubt|admin|promote redoubt|admin|demote redoubt|admin|transfer-leader
		redoubt|admin|drain redoubt|admin|undrain redoubt|admin|void-entry redoubt|admin|retry-entry
		redoubt|admin|discard redoubt|admin|abandon redoubt|admin|archive-base redoubt|admin|correct-time`: {show: identifiers},

		`acl|dryrun acl|getuser acl|list acl|users client|list client|no-evict cluster|count-failure-reports
		cluster|getslotmigrations cluster|replicas cluster|slaves commandlog|get commandlog|len config|get hotkeys|get
		latency|doctor latency|graph latency|histogram latency|history latency|latest module|list pfselftest
		redoubt|digest redoubt|passwords redoubt|status replconf slowlog|get slowlog|len sentinel sentinel|ckquorum
		sentinel|get-master-addr-by-name sentinel|info-cache sentinel|is-master-down-by-addr sentinel|master
		sentinel|masters sentinel|myid sentinel|pending-scripts sentinel|replicas sentinel|sentinels
		sentinel|slaves`: {quiet: true},
	} {
		for name := range strings.FieldsSeq(names) {
			rules[name] = r
		}
	}
}

// stepBytesMax is longer than the name of any step.
const stepBytesMax = 32

// ruleFor returns the rule of a call, the name under which it is logged, and the arguments that follow that name. The
// name never comes from the client, so it shows neither a mistyped secret nor the new name of a renamed command.
func ruleFor(spec *command.Spec, args [][]byte) (r rule, name string, rest [][]byte, audited bool) {
	r, listed := rules[spec.Name]
	if !listed && !spec.Is(command.Admin) {
		return r, "", nil, false
	}
	name = title(spec)
	rest = args[min(len(args), 1+strings.Count(spec.Name, "|")):]
	if r.steps && len(rest) > 0 && len(rest[0]) <= stepBytesMax {
		step := strings.ToLower(string(rest[0]))
		if own, ok := rules[spec.Name+"|"+step]; ok {
			r = own
			name += " " + strings.ToUpper(step)
			rest = rest[1:]
		}
	}
	if r.show == nil {
		r.show = nothing
	}
	return r, name, rest, !r.quiet
}
