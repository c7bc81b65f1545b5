package resp

import (
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/users"
)

// Users belong to the whole cluster, so ACL subcommands that change them go through the log.
var aclCommands = []entry{{
	Spec: containerSpec("server", "acl", "6.0.0", "Manages users and their permissions."),
	subs: []entry{
		aclEntry("cat [categoryname]",
			-2, unscripted, "6.0.0", aclCat, "Lists the categories, or the commands of one."),
		aclEntry("deluser username...",
			-3, adminAnyTime, "6.0.0", aclDelUser, "Deletes users on all nodes, and ends their connections."),
		aclEntry("dryrun username command [arg...]",
			-4, adminAnyTime, "7.0.0", aclDryRun, "Checks whether a user may run a command."),
		aclEntry("genpass [bits]", -2, unscripted, "6.0.0", aclGenPass, "Generates a random password, of 256 bits by default."),
		aclEntry("getuser username", 3, adminAnyTime, "6.0.0", aclGetUser, "Describes a user."),
		aclEntry("help", 2, anyTime, "6.0.0", help("acl"), "Lists the subcommands."),
		aclEntry("list", 2, adminAnyTime, "6.0.0", aclList, "Lists all users with their rules."),
		aclEntry("load", 2, adminAnyTime, "6.0.0", aclLoad, "Replaces all users with those in this node's ACL file."),
		aclEntry("log operation[count | RESET]", -2, adminAnyTime, "6.0.0", aclLogCommand, "Lists recent ACL denials."),
		aclEntry("save", 2, adminAnyTime, "6.0.0", aclSave, "Writes the users into this node's file."),
		aclEntry("setuser username [rule...]", -3, adminAnyTime, "6.0.0", aclSetUser, "Creates or modifies a user on all nodes."),
		aclEntry("users", 2, adminAnyTime, "6.0.0", aclUsers, "Lists the names of all users."),
		aclEntry("whoami", 2, unscripted, "6.0.0", aclWhoAmI, "Returns the connection's user."),
	},
}}

func aclEntry(syntax string, arity int, f command.Flags, since string, run handler, summary string) entry {
	return serverEntry("acl|"+syntax, arity, f, since, run, summary).withComplexity("O(N) for N users or rules")
}

func aclCat(c *conn, args [][]byte) {
	names := command.CategoryNames()
	if len(args) > 3 {
		c.w.Error(errUnknownArgs("ACL", args[1]))
		return
	}
	if len(args) == 3 {
		cat, ok := command.CategoryByName(string(args[2]))
		if !ok {
			c.w.Error("ERR Unknown category '" + clipText(args[2]) + "'")
			return
		}
		names = c.srv.users.Commands.In(cat)
	}
	c.w.BulkStrings(names)
}

func aclWhoAmI(c *conn, _ [][]byte) { c.w.BulkString(c.Account.User.Name) }

func aclUsers(c *conn, _ [][]byte) {
	var names []string
	for _, u := range c.srv.users.Accounts().Users.All() {
		names = append(names, u.Name)
	}
	c.w.BulkStrings(names)
}

func aclList(c *conn, _ [][]byte) { c.w.BulkStrings(c.srv.UserLines()) }

func aclGetUser(c *conn, args [][]byte) {
	a := c.srv.users.Accounts().ByName[string(args[2])]
	if a == nil {
		c.w.Null()
		return
	}
	u := a.User.ForNode(c.srv.cfg.String("requirepass"))
	selectors := a.Rights().Describe()
	c.w.Map(6)
	c.w.BulkString("flags")
	c.w.BulkSet(u.Flags())
	c.w.BulkString("passwords")
	c.w.BulkStrings(u.Passwords)
	c.describeSelector(&selectors[0])
	c.w.BulkString("selectors")
	c.w.Array(len(selectors) - 1)
	for i := range selectors[1:] {
		c.w.Map(3)
		c.describeSelector(&selectors[i+1])
	}
}

func (c *conn) describeSelector(d *acl.Description) {
	c.w.StringField("commands", d.Commands)
	c.w.StringField("keys", d.Keys)
	c.w.StringField("channels", d.Channels)
}

const (
	genPassBits    = 256
	genPassBitsMax = 4096
)

func aclGenPass(c *conn, args [][]byte) {
	bits := int64(genPassBits)
	switch {
	case len(args) > 3:
		c.w.Error(errUnknownArgs("ACL", args[1]))
		return
	case len(args) == 3:
		var ok bool
		if bits, ok = c.parseInt(args[2]); !ok {
			return
		}
	}
	if bits <= 0 || bits > genPassBitsMax {
		c.w.Error("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		return
	}
	chars := (bits + 3) / 4
	b := make([]byte, (chars+1)/2)
	_, _ = rand.Read(b) // never fails
	c.w.BulkString(hex.EncodeToString(b)[:chars])
}

func aclDryRun(c *conn, args [][]byte) {
	a := c.srv.users.Accounts().ByName[string(args[2])]
	if a == nil {
		c.w.Error("ERR User '" + clipText(args[2]) + "' not found")
		return
	}
	call := args[3:]
	spec := c.srv.table.Lookup(call)
	switch {
	case spec == nil || len(spec.Subcommands) > 0 && len(call) > 1:
		c.w.Error("ERR Command '" + clipText(call[0]) + "' not found")
		return
	case !spec.ArityOK(len(call)):
		c.w.Error(command.ErrWrongArgs(spec))
		return
	}
	switch d := a.Rights().Check(spec, call); d.Reason {
	case acl.Allowed:
		c.w.Simple("OK")
	case acl.ByCommand:
		c.w.BulkString("This user has no permissions to run the '" + d.Object + "' command")
	default:
		c.w.BulkString("This user has no permissions to access the '" + d.Object + "' " + d.Reason.String())
	}
}

const aclLogShown = 10

func aclLogCommand(c *conn, args [][]byte) {
	n := int64(aclLogShown)
	switch {
	case len(args) > 3:
		c.w.Error(errUnknownArgs("ACL", []byte("log")))
		return
	case len(args) == 3 && command.IsWord(args[2], "reset"):
		c.srv.users.Log.Reset()
		c.w.Simple("OK")
		return
	case len(args) == 3:
		var ok bool
		if n, ok = c.parseInt(args[2]); !ok {
			return
		}
	}
	entries, now := c.srv.users.Log.Get(int(max(n, 0))), c.srv.now()
	c.w.Array(len(entries))
	for i := range entries {
		e := &entries[i]
		c.w.Map(7)
		c.w.BulkString("count")
		c.w.Int(e.Count)
		c.w.StringField("reason", e.Why.Reason.String())
		c.w.StringField("context", e.Context)
		c.w.StringField("object", e.Why.Object)
		c.w.StringField("username", e.User)
		c.w.BulkString("age-seconds")
		c.w.Double(float64(now.Sub(e.At).Milliseconds()) / 1000)
		c.w.StringField("client-info", e.Client)
	}
}

func aclSetUser(c *conn, args [][]byte) {
	name := string(args[2])
	if !acl.ValidName(name) {
		c.w.Error("ERR Usernames can't contain spaces or null characters")
		return
	}
	c.srv.users.Seed(c.srv.ctx)
	rules, err := acl.Merge(stringsOf(args[3:]))
	d, u := c.srv.users.Defaults(), (*acl.User)(nil)
	if err == nil {
		u, rules, err = c.srv.applyRules(name, rules, d)
	}
	switch {
	case err != nil:
		c.w.Error("ERR " + err.Error())
		return
	case !c.srv.IsAdministrator(u) && c.srv.users.RemovesLastAdmin(name):
		c.w.Error(users.ErrLastAdmin)
		return
	}
	errText, index := c.srv.users.Propose(c.Ctx, acl.SetCall(name, d, rules))
	if errText == "" && c.srv.users.Accounts().Users.Changed < index {
		errText = "ERR the user was changed concurrently, and these rules no longer apply"
	}
	c.replyACLChange(errText, func() { c.w.Simple("OK") })
}

// applyRules applies rules to a copy of a user, and returns the result and the rules to propose. If the default user
// still uses requirepass, a password rule refers to that password, so its hash is proposed first.
func (s *Server) applyRules(name string, rules []string, d acl.Defaults) (*acl.User, []string, error) {
	u, pass := acl.New(name, d), s.cfg.String("requirepass")
	if a := s.users.Accounts().ByName[name]; a != nil {
		u = a.User
	}
	if u.NodePass && pass != "" && slices.ContainsFunc(rules, acl.IsPasswordRule) {
		u = u.ForNode(pass)
		rules = append([]string{"#" + acl.Hash(pass)}, rules...)
	}
	u, err := u.With(rules, d)
	return u, rules, err
}

// replyACLChange replies to an ACL change, after applying it to the open connections.
func (c *conn) replyACLChange(errText string, reply func()) {
	if errText != "" {
		c.w.Error(errText)
		return
	}
	c.srv.enforceACL(c)
	reply()
}

func aclDelUser(c *conn, args [][]byte) {
	c.srv.users.Seed(c.srv.ctx)
	accounts, names := c.srv.users.Accounts(), []string{}
	for _, a := range args[2:] {
		name := string(a)
		if name == acl.DefaultName {
			c.w.Error("ERR The 'default' user cannot be removed")
			return
		}
		if accounts.ByName[name] != nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	errText := ""
	switch {
	case c.srv.users.RemovesLastAdmin(names...):
		errText = users.ErrLastAdmin
	case len(names) > 0:
		errText, _ = c.srv.users.Propose(c.Ctx, acl.DeleteCall(names...))
	}
	c.replyACLChange(errText, func() { c.w.Int(int64(len(names))) })
}

const errNoACLFile = "ERR This Redis instance is not configured to use an ACL file. It needs none: the cluster keeps its users."

// aclLoad replaces the users of the whole cluster. As in Redis 7.0, only the default user's connections stay open.
func aclLoad(c *conn, _ [][]byte) {
	file := c.srv.cfg.String("aclfile")
	if file == "" {
		c.w.Error(errNoACLFile)
		return
	}
	users, err := auth.ReadUsers(file, c.srv.users.Defaults())
	if err != nil {
		c.w.Error("ERR " + err.Error())
		return
	}
	if !slices.ContainsFunc(users.All(), c.srv.IsAdministrator) {
		c.srv.log.Warn("the ACL file has no administrator; create one with redoubt reset-admin", "file", file)
	}
	c.srv.users.Seed(c.srv.ctx)
	errText, _ := c.srv.users.Propose(c.Ctx, users.Calls(c.srv.users.Accounts().Users)...)
	if errText == "" {
		c.srv.users.OnFile(users)
	}
	c.replyACLChange(errText, func() { c.w.Simple("OK") })
}

func aclSave(c *conn, _ [][]byte) {
	file := c.srv.cfg.String("aclfile")
	if file == "" {
		c.w.Error(errNoACLFile)
		return
	}
	if err := config.ReplaceFile(file, []byte(strings.Join(c.srv.UserLines(), "\n")+"\n")); err != nil {
		c.srv.log.Warn("ACL SAVE failed", "file", file, "err", err)
		c.w.Error("ERR There was an error trying to save the ACLs. Please check the server logs for more information")
		return
	}
	if saved, err := auth.ReadUsers(file, c.srv.users.Defaults()); err == nil {
		c.srv.users.OnFile(saved)
	}
	c.w.Simple("OK")
}
