package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/passworduse"
	"github.com/redoubtdb/redoubt/internal/app/tools/provision"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// Rotation says when the former passwords of a user may go.
type Rotation struct {
	// Unused is the time for which nobody must have used them. CutOff does not wait for that.
	Unused time.Duration
	CutOff bool
}

// RotateAuthority goes through the three steps of a change of the authority. All machines of all shards have one step
// before any gets the next.
func (r *Run) RotateAuthority(ctx context.Context) error {
	return r.conclude(r.rotateAuthority(ctx))
}

func (r *Run) rotateAuthority(ctx context.Context) error {
	if err := r.apply(ctx, true); err != nil {
		return err
	}
	if _, err := r.connectToAllShards(ctx); err != nil {
		return err
	}
	// Such a proxy would go on with its open connections, and fail only at the next restart of a node.
	if unnamed, err := r.unnamedProxies(ctx); err != nil {
		return err
	} else if unnamed != "" && !r.LeaveProxies {
		return errors.New(unnamed + "; name them, or add --cut-off-clients and give them the new ca.crt yourself")
	}
	first := r.Folders[0]
	mark := func(isRotating bool) error {
		return first.Record(func(progress *provision.Progress) { progress.RotatingCA = isRotating })
	}
	inEach := func(change func(*provision.Folder) error) func(context.Context) error {
		return func(ctx context.Context) error {
			for _, f := range r.Folders {
				if err := change(f); err != nil {
					return err
				}
			}
			return r.apply(ctx, false)
		}
	}
	trust := step{"make a new authority, and have all nodes and proxies trust it beside the former one", inEach(func(f *provision.Folder) error {
		if err := f.AddAuthority(first); err != nil {
			return err
		}
		return mark(true)
	})}
	clients := step{fmt.Sprintf("clients that use no proxy, such as Prometheus, must now get the new %s/ca.crt", first.Dir),
		func(context.Context) error { return r.confirm() }}
	renew := step{"give each node a certificate from the new authority", inEach((*provision.Folder).RenewFromNewAuthority)}
	drop := step{"stop trusting the former authority", inEach((*provision.Folder).DropAuthority)}
	steps := []step{trust, clients, renew, drop}
	if first.RotatingCA && !first.HasFormerAuthority() {
		steps = []step{drop}
	}
	if err := r.carryOut(ctx, steps, true); err != nil {
		return err
	}
	if err := r.checkOneAuthority(ctx); err != nil {
		return err
	}
	r.UI.Printf("the cluster has its new authority")
	return mark(false)
}

// checkOneAuthority fails if a machine has kept authorities of its own, which may include the former one.
func (r *Run) checkOneAuthority(ctx context.Context) error {
	for _, f := range r.Folders {
		p, err := r.survey(ctx, f, f.Hosts)
		if err != nil {
			return err
		}
		if odd := p.each(slices.Concat(f.Hosts, f.Proxies), func(m *machine) bool { return f.TrustsOthers(m.host, m.files) }); len(odd) > 0 {
			return fmt.Errorf("%s still trusts other authorities than %s/ca.crt; replace its ca.crt", hostList(odd), f.Dir)
		}
	}
	return nil
}

// connectToAllShards fails unless the run has the folder of each shard, because a secret changes for all of them.
func (r *Run) connectToAllShards(ctx context.Context) (*clusterclient.Admin, error) {
	a, err := r.Admin(ctx)
	if err != nil {
		return nil, err
	}
	st, err := clusterclient.Shards(ctx, a)
	if err != nil {
		return nil, err
	}
	if len(st.Shards) != len(r.Folders) {
		return nil, fmt.Errorf("the cluster needs one --dir for each of its shards, which are %d", len(st.Shards))
	}
	for _, f := range r.Folders[1:] {
		if !f.SharesSecretsWith(r.Folders[0]) {
			return nil, fmt.Errorf("%s and %s are not the folders of one cluster", r.Folders[0].Dir, f.Dir)
		}
	}
	return a, nil
}

// RotateSecret replaces a password. For a while the cluster accepts both the former and the new one.
func (r *Run) RotateSecret(ctx context.Context, s provision.Secret, o Rotation) error {
	return r.conclude(r.rotateSecret(ctx, s, o))
}

func (r *Run) rotateSecret(ctx context.Context, s provision.Secret, o Rotation) error {
	if s == provision.ProxySecret {
		if err := r.apply(ctx, true); err != nil {
			return err
		}
	}
	a, err := r.connectToAllShards(ctx)
	if err != nil {
		return err
	}
	passworduse.Observe(a)
	c := &secretChange{Run: r, Rotation: o, secret: s, admin: a}
	steps := c.planForUser()
	if s == provision.NodesSecret {
		steps = c.planForNodes()
	}
	choose := step{"make a new password, or take the one in " + r.Folders[0].Path(s) + ".next", func(context.Context) (err error) {
		c.password, err = r.Folders[0].NextPassword(s)
		return err
	}}
	if err := r.carryOut(ctx, append([]step{choose}, steps...), true); err != nil {
		return err
	}
	r.UI.Printf("the cluster has only the password in %s", r.Folders[0].Path(s))
	return r.Folders[0].EndRotation(s)
}

// secretChange is a rotation under way. Each of its steps may be repeated, also after later ones.
type secretChange struct {
	*Run
	Rotation
	secret   provision.Secret
	admin    *clusterclient.Admin
	password string
}

func (c *secretChange) save() step {
	return step{"save it in " + c.Folders[0].Path(c.secret), func(context.Context) error {
		for _, f := range c.Folders {
			if err := f.SetPassword(c.secret, c.password); err != nil {
				return err
			}
		}
		return nil
	}}
}

// planForNodes relies on the rule that two nodes accept each other if they have a secret in common.
func (c *secretChange) planForNodes() []step {
	return []step{
		{"give each node the new secret, with the former one as its alternate", func(ctx context.Context) error {
			if former := c.Folders[0].Password(c.secret); former != c.password {
				return c.configure(ctx, c.admin, "masterauth", c.password, "masterauth-alternate", former)
			}
			return nil
		}},
		c.save(),
		{"take the former secret away", func(ctx context.Context) error { return c.configure(ctx, c.admin, "masterauth-alternate", "") }},
	}
}

func (c *secretChange) planForUser() []step {
	user := c.secret.User
	steps := []step{{"let the user " + user + " log in with it too", c.admit}, c.save()}
	if c.secret == provision.ProxySecret {
		steps = append(steps, step{"give it to the folder's proxies", func(ctx context.Context) error { return c.apply(ctx, false) }})
	}
	if c.CutOff {
		return append(steps, step{"remove all other passwords of " + user + ", which cuts off those who still use them", c.removeOthers})
	}
	return append(steps,
		step{fmt.Sprintf("wait until nobody has used another password of %s for %s", user, c.Unused), c.awaitUnused},
		step{"remove all other passwords of " + user, c.removeOthers})
}

// hashes returns those of the user's passwords.
func (c *secretChange) hashes(ctx context.Context) (hashes []string, exists bool, _ error) {
	v, err := c.admin.DoAtLeader(ctx, "ACL", "GETUSER", c.secret.User)
	for pair := range slices.Chunk(v.Elems, 2) {
		if len(pair) == 2 && pair[0].Str == "passwords" {
			for _, hash := range pair[1].Elems {
				hashes = append(hashes, hash.Str)
			}
		}
	}
	return hashes, len(v.Elems) > 0, err
}

// admit sends only the hash. It leaves the rules of a user that exists as they are.
func (c *secretChange) admit(ctx context.Context) error {
	_, exists, err := c.hashes(ctx)
	if err != nil {
		return err
	}
	args := []string{"SETUSER", c.secret.User, "#" + acl.Hash(c.password)}
	if !exists {
		c.UI.Printf("  the cluster lacks this user, and gets it now")
		rules, err := splitargs.Split([]byte("on " + c.secret.Rules))
		if err != nil {
			return err
		}
		for _, rule := range rules {
			args = append(args, string(rule))
		}
	}
	return shardadmin.ChangeUsers(ctx, c.admin, args)
}

func (c *secretChange) awaitUnused(ctx context.Context) error {
	hashes, _, err := c.hashes(ctx)
	for _, hash := range hashes {
		if err == nil && hash != acl.Hash(c.password) {
			err = passworduse.AwaitUnused(ctx, c.UI, c.admin, c.secret.User, hash, c.Unused, c.Unused+c.Patience)
		}
	}
	if err != nil {
		return fmt.Errorf("%w\nboth passwords work; give those clients the one in %s, or add --cut-off-clients",
			err, c.Folders[0].Path(c.secret))
	}
	return nil
}

func (c *secretChange) removeOthers(ctx context.Context) error {
	if c.secret == provision.AdminSecret { // The nodes' files must get it too, for the commands that read those.
		return c.configure(ctx, c.admin, "requirepass", c.password)
	}
	return shardadmin.ChangeUsers(ctx, c.admin, []string{"SETUSER", c.secret.User, "resetpass", "#" + acl.Hash(c.password)})
}
