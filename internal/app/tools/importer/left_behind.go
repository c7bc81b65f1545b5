package importer

import (
	"context"
	"slices"
	"strings"
)

// reportLeftBehind prints two things that the source's clients rely on, but that no import copies: the source's users
// and its cached scripts. Neither prevents an import, since the operator has time to supply them before the cut-over.
func (im *importer) reportLeftBehind(ctx context.Context, source *sourceConn, leader string) {
	if scripts := source.Info["number_of_cached_scripts"]; scripts != "" && scripts != "0" {
		im.ui.Printf("not imported: the source's cached scripts (%s); clients load them again when EVALSHA gets NOSCRIPT", scripts)
	}
	const firstVersionWithUsers = 6
	if source.major() < firstVersionWithUsers {
		return
	}
	there, err := source.Ask("ACL", "USERS")
	if err != nil {
		im.ui.Printf("not imported: the source's users, which it does not list (%s)", err.Error())
		return
	}
	users := slices.DeleteFunc(there.Strings(), func(name string) bool { return name == "default" })
	if len(users) == 0 {
		im.ui.Printf("not imported: the password and rights of the user default, which is the source's only user")
		return
	}
	im.ui.Printf("not imported: the source's users default, %s, with their passwords and rights", strings.Join(users, ", "))
	here, err := im.Inspect(ctx, leader, "ACL", "USERS")
	missing := slices.DeleteFunc(users, func(name string) bool { return slices.Contains(here.Strings(), name) })
	if err == nil && len(missing) > 0 {
		im.ui.Printf("the cluster lacks the users %s: create them before the cut-over, from the lines of the source's ACL LIST",
			strings.Join(missing, ", "))
	}
}
