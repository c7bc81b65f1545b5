package initusers_test

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/initusers"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

var table = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })

// divide returns the commands of the whole table that the rules allow, and those that they do not.
func divide(t *testing.T, rules string) (allowed, denied []*command.Spec) {
	commands := acl.NewCommands(table())
	defaults := acl.Defaults{Known: commands.Known}
	user, err := acl.New("user", defaults).With(strings.Fields(rules), defaults)
	testenv.Must(t, err)
	rights := commands.Compile(user)
	for _, top := range table().All() {
		specs := top.Subcommands
		if len(specs) == 0 {
			specs = []*command.Spec{top}
		}
		for _, spec := range specs {
			args := make([][]byte, max(spec.Arity, -spec.Arity, 2))
			if rights.Check(spec, args).Reason == acl.ByCommand {
				denied = append(denied, spec)
			} else {
				allowed = append(allowed, spec)
			}
		}
	}
	return allowed, denied
}

func expectNames(t *testing.T, specs []*command.Spec, reviewed, complaint string) {
	t.Helper()
	left := strings.Fields(reviewed)
	for _, spec := range specs {
		if i := slices.Index(left, spec.Name); i >= 0 {
			left = slices.Delete(left, i, i+1)
		} else {
			t.Errorf("%s %s", spec.Name, complaint)
		}
	}
	if len(left) > 0 {
		t.Errorf("the list has %q, which the rules contradict", left)
	}
}

// keyless has all that an application may do apart from using the keys that it names. None of these operates the cluster
// or shows a secret.
const keyless = `
	dbsize flushall flushdb keys randomkey scan clusterscan swapdb ts.mget ts.mrange ts.mrevrange ts.queryindex
	feed|list feed|info

	ft.create ft.alter ft.dropindex ft.aliasadd ft.aliasupdate ft.aliasdel ft.synupdate ft.dictadd ft.dictdel
	ft._createifnx ft._alterifnx ft._dropindexifx ft._aliasaddifnx ft._aliasdelifx ft._synupdate ft._dictadd
	ft._dictdel ft.syndump ft.dictdump ft.explain ft.explaincli ft.tagvals ft.spellcheck ft._list ft.aliaslist
	ft._dump ft.info ft.search ft.aggregate ft.hybrid ft.cursor|read ft.cursor|del

	script|debug script|exists script|flush script|kill script|load script|show function|delete function|dump
	function|flush function|kill function|list function|load function|restore function|stats

	publish spublish subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe pubsub|channels
	pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub

	ping echo select quit reset auth hello multi exec discard watch unwatch wait waitaof asking readonly readwrite
	redoubt|link redoubt|peer client|caching client|capa client|getname client|getredir
	client|id client|info client|list client|no-touch client|reply client|setinfo client|setname client|tracking
	client|trackinginfo

	info role time lolwut memory|doctor memory|malloc-stats memory|stats acl|cat acl|genpass acl|whoami
	command|count command|docs command|getkeys command|getkeysandflags command|info command|list
	cluster|countkeysinslot cluster|getkeysinslot cluster|info cluster|keyslot cluster|links cluster|myid
	cluster|myshardid cluster|nodes cluster|shards cluster|slot-stats cluster|slots`

func TestAppMayNotOperate(t *testing.T) {
	allowed, _ := divide(t, initusers.AppRules)
	allowed = slices.DeleteFunc(allowed, func(spec *command.Spec) bool {
		return spec.InFSM() && spec.HasKeys() && !spec.Is(command.Admin) || strings.HasSuffix(spec.Name, "|help")
	})
	expectNames(t, allowed, keyless, "is open to applications: give it the flag Admin if it is for operators, or else list it here")
}

// forOperators has the commands that the state machine runs, and that an application may not use.
const forOperators = `
	restore-record pfdebug pfselftest feed|create feed|alter feed|drop feed|scan feed|_apply feed|_inherit
	feed|_oom`

func TestAppMayUseAllData(t *testing.T) {
	_, denied := divide(t, initusers.AppRules)
	denied = slices.DeleteFunc(denied, func(spec *command.Spec) bool { return !spec.InFSM() })
	expectNames(t, denied, forOperators, "is closed to applications")
}

func TestManualHasTheRules(t *testing.T) {
	testenv.Contains(t, testenv.ReadText(t, "../../../../docs/operate/SECURITY.md"), initusers.AppRules, initusers.MonitorRules)
}

func TestMonitorMayOnlyWatch(t *testing.T) {
	allowed, _ := divide(t, initusers.MonitorRules)
	const beforeLogin = "auth hello quit reset redoubt|peer"
	expectNames(t, allowed, beforeLogin+" info ping redoubt|status del asking", "is open to monitoring")
}
