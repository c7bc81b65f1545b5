package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// checkLogins checks that the Sentinels and the source's clients could log in to each of the given nodes with the
// passwords that they use now. This process knows only its own login to the source, and tries that one. For each user
// that is connected to the source, it also compares the password hashes that ACL GETUSER shows on both sides.
func (im *importer) checkLogins(ctx context.Context, s *liveSource, master *sourceConn, nodes []candidate) error {
	users, unseen := master.connectedUsers()
	for _, n := range nodes {
		if err := im.trySourceLogin(ctx, s, n.addr); err != nil {
			return err
		}
		for _, name := range users {
			there, sourceErr := master.Ask("ACL", "GETUSER", name)
			here, clusterErr := im.Inspect(ctx, n.addr, "ACL", "GETUSER", name)
			if err := errors.Join(sourceErr, clusterErr); err != nil {
				unseen = err
			} else if !accountOf(here).admits(name, accountOf(there)) {
				return fmt.Errorf("the source has Sentinels or clients that log in as the user %q, and the node at %s would refuse "+
					"them: give that user the source's passwords with ACL SETUSER", name, n.addr)
			}
		}
	}
	if unseen != nil {
		im.ui.Warnf("only the login of this command was tried on the cluster, not those of other clients: %s", unseen.Error())
	}
	return nil
}

func (im *importer) trySourceLogin(ctx context.Context, s *liveSource, addr string) error {
	asSource := clusterclient.Admin{Options: im.Options}
	asSource.Options.User, asSource.Options.Password = s.opts.User, s.opts.Password
	switch _, err := asSource.Do(ctx, addr, "PING"); {
	case errors.Is(err, clusterclient.ErrPassword):
		return fmt.Errorf("the node at %s asks for a password, but the source's clients and Sentinels send none", addr)
	case errors.As(err, new(clusterclient.LoginError)):
		return fmt.Errorf("the node at %s rejects the source's password, which its clients and Sentinels use: "+
			"add it with ACL SETUSER", addr)
	}
	return nil // Any other failure is not about the login, and the Sentinels test later whether they reach the node.
}

func (c *sourceConn) connectedUsers() (names []string, err error) {
	list, err := c.Ask("CLIENT", "LIST", "TYPE", "normal")
	for field := range strings.FieldsSeq(list.Str) {
		if name, ok := strings.CutPrefix(field, "user="); ok && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, err
}

// account is a reply to ACL GETUSER: it maps the name of each list, such as "flags" or "passwords", to the list's
// words. It is empty for an unknown user.
type account map[string][]string

func accountOf(reply respclient.Value) account {
	a := account{}
	for i := 0; i+1 < len(reply.Elems); i += 2 {
		a[reply.Elems[i].Str] = reply.Elems[i+1].Strings()
	}
	return a
}

func (a account) is(flag string) bool { return slices.Contains(a["flags"], flag) }

// admits compares the accounts of one user, whose name is given: a is the account in the cluster, and other is the
// account at the source. It reports whether every login that works at the source also works in the cluster.
func (a account) admits(name string, other account) bool {
	switch {
	case !other.is("on"):
		return true
	case !a.is("on"):
		return false
	case other.is("nopass"):
		return a.is("nopass")
	case a.is("nopass"):
		// The user has passwords at the source, but needs none in the cluster. The cluster then accepts "AUTH name
		// password" with any password. But clients of the user "default" may send the short form "AUTH password", which
		// is an error if that user has no password.
		return name != "default"
	}
	return !slices.ContainsFunc(other["passwords"], func(hash string) bool { return !slices.Contains(a["passwords"], hash) })
}
