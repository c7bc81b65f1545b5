package auth

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
)

// foreignRules are the commands and categories that only other versions of Redis or Valkey have, as ACL SAVE there
// names them.
var foreignRules = func() map[string]bool {
	all := map[string]bool{}
	for name := range strings.FieldsSeq(`@array
		arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring arscan arseek arset
		trimslots
		client|import-source module|load module|loadex module|unload cluster|flushslot cluster|syncslots
		vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim`) {
		all[name] = true
	}
	return all
}()

// withoutForeign drops the rules about commands that do not exist here, which does not change a user's permissions.
// An unknown command with a dot in its name is taken to be a module's. It also drops Valkey 9.1's alldbs where that
// is the default, so that such a file works before an upgrade is final.
func withoutForeign(words []string, d acl.Defaults) []string {
	kept := make([]string, 0, len(words))
	confined := false
	for _, w := range words {
		rule := strings.Trim(w, "()") // of a selector
		full := strings.ToLower(strings.TrimLeft(rule, "+-"))
		name, _, _ := strings.Cut(full, "|")
		signed := strings.HasPrefix(rule, "+") || strings.HasPrefix(rule, "-")
		otherModule := signed && strings.Contains(name, ".") && d.Known != nil && d.Known(rule) != nil
		foreign := otherModule || signed && (foreignRules[name] || foreignRules[full])
		userName := len(kept) == 1 && kept[0] == "user"
		lifts := strings.EqualFold(rule, "alldbs")
		confined = confined || !lifts && acl.NamesDatabases(rule)
		if userName || !foreign && (!lifts || confined) {
			kept = append(kept, w)
		} else if around := strings.Replace(w, rule, "", 1); around != "" {
			kept = append(kept, around)
		}
	}
	return kept
}
