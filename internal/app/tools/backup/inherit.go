package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A new cluster inherits the users, the password, the settings and the feeds of a backup. They are written after the
// upload, so that a restore which is refused changes nothing, and before the switch, so that no key is ever served
// without them. Every step may be repeated.

// Inheritance is what a restore will change beside the data.
type Inheritance struct {
	// TakesUsers is set if the cluster gets the backup's users and password.
	TakesUsers bool

	config *backup.Configuration
	users  []*acl.User // empty if they were never changed
	shards clusterclient.SlotMap
	// logins has an entry for each shard with users of its own, and settings one for each shard, by its id.
	logins   []*loginPlan
	settings map[string]*settingsPlan
	feeds    []backup.Feed
	// notes tell the operator what comes back, and what stays.
	notes []string
	// begun is set once a change was sent, and done once all have been made.
	begun, done bool
	// ownLogin is the operator's, while the restore goes on as restoreUser.
	ownLogin *clusterclient.Options
}

// PlanInheritance decides what a cluster inherits from a backup, and fails if it cannot. A restore of chosen keys is
// not whole, and inherits nothing.
func PlanInheritance(ctx context.Context, a *clusterclient.Admin, file io.ReaderAt, whole bool, o Options) (*Inheritance, error) {
	r, err := fsm.OpenBackup(io.NewSectionReader(file, 0, math.MaxInt64))
	if err != nil {
		return nil, err
	}
	h := &Inheritance{config: r.Meta.Configuration, users: r.Definitions().Users}
	if h.config == nil {
		h.notef("The data come without users and settings, so the cluster keeps its own")
		return h, nil
	}
	if h.shards, err = clusterclient.FetchSlotMap(ctx, a); err != nil {
		return nil, err
	}
	takesFeeds := len(h.config.Feeds) > 0 && !o.Accepted[safeguard.Feeds]
	if o.Accepted[safeguard.Users] && o.Accepted[safeguard.Settings] && !takesFeeds || isOrigin(ctx, a, h.shards, &r.Meta) {
		return h, nil
	}
	inherits := whole && o.Users
	if whole && !inherits && h.shards.CheckAnswered() == nil {
		keyspace, err := h.shards.Keyspace(ctx)
		if err != nil {
			return nil, err
		}
		inherits = keyspace == ""
	}
	if inherits {
		return h, h.plan(ctx, o)
	}
	if whole {
		h.notef("The cluster is in use, so it keeps its own users, settings and feeds; --users brings back those of the backup")
	}
	return h, h.checkGuarded(ctx, whole, o)
}

// isOrigin reports whether the backup is of this very cluster.
func isOrigin(ctx context.Context, a *clusterclient.Admin, shards clusterclient.SlotMap, meta *backup.Meta) bool {
	origins := []string{slots.ShardID(meta.ClusterID)}
	for _, part := range meta.Shards {
		origins = append(origins, slots.ShardID(part.ClusterID))
	}
	if !shards.Sharded() {
		fields, _ := a.Info(ctx, a.Addr, "raft") // A cluster that does not tell counts as another.
		return slices.Contains(origins, slots.ShardID(fields["raft_cluster_id"]))
	}
	return slices.ContainsFunc(shards, func(s *clusterclient.Shard) bool { return slices.Contains(origins, s.Shard) })
}

func (h *Inheritance) notef(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(h.notes, text) { // Shards are usually alike.
		h.notes = append(h.notes, text)
	}
}

func (h *Inheritance) plan(ctx context.Context, o Options) (err error) {
	if h.config.Version > backup.ConfigurationVersion {
		return fmt.Errorf("the users and settings are in the format of a newer release: use that, or pass --%s and --%s",
			safeguard.Users.Flag(), safeguard.Settings.Flag())
	}
	if differences := strings.Join(h.config.Differences, ", "); differences != "" {
		text := fmt.Sprintf("the shards of the backup differed in %.300s, and all get what the first one had", differences)
		if !o.Accepted[safeguard.ShardDifferences] {
			return safeguard.ShardDifferences.Refusal(text)
		}
		h.notef("Note: %s", text)
	}
	if !o.Accepted[safeguard.Settings] {
		h.settings = map[string]*settingsPlan{}
		for _, s := range h.shards {
			if h.settings[s.Shard], err = h.planSettings(ctx, s.Admin); err != nil {
				return safeguard.Settings.Refusal("the settings cannot be restored: " + s.Wrap(err).Error())
			}
		}
	}
	if !o.Accepted[safeguard.Feeds] {
		if err := h.planFeeds(ctx); err != nil {
			return safeguard.Feeds.Refusal("the feeds cannot be restored: " + err.Error())
		}
	}
	if h.TakesUsers = !o.Accepted[safeguard.Users]; h.TakesUsers {
		for _, s := range h.shards.WithOwnUsers() {
			p, err := h.planLogins(ctx, s)
			if err != nil {
				return safeguard.Users.Refusal("the users cannot be restored: " + s.Wrap(err).Error())
			}
			h.logins = append(h.logins, p)
		}
	}
	return nil
}

// checkGuarded keeps keys that needed a login out of a cluster that needs none.
func (h *Inheritance) checkGuarded(ctx context.Context, whole bool, o Options) error {
	if o.Accepted[safeguard.Users] || h.oldDefault().Accepts("") {
		return nil
	}
	for _, s := range h.shards {
		if o.ThisShard && !s.Asked {
			continue
		}
		present, err := readLogin(ctx, s.Admin, acl.DefaultName)
		if present.isOpen() || err != nil && s.Admin.Options.Password == "" {
			cure := "give it a password first"
			if whole {
				cure += ", or pass --users"
			}
			return safeguard.Users.Refusal("these keys needed a login, and this cluster would serve them to anyone: " + cure)
		}
	}
	return nil
}

// apply makes the changes. It calls keepAlive between them, because there may be thousands.
func (h *Inheritance) apply(ctx context.Context, a *clusterclient.Admin, keepAlive func()) error {
	if h.done {
		return nil
	}
	for _, s := range h.shards {
		if p := h.settings[s.Shard]; p != nil && len(p.changes) > 0 {
			h.begun = true
			if _, err := s.Admin.DoAtLeader(ctx, p.command()...); err != nil {
				return safeguard.Settings.Refusal("the settings could not be restored: " + s.Wrap(err).Error())
			}
		}
	}
	if err := h.applyFeeds(ctx, keepAlive); err != nil {
		return safeguard.Feeds.Refusal("the feeds could not be restored: " + err.Error())
	}
	if err := h.applyLogins(ctx, a, keepAlive); err != nil {
		return errors.Join(errors.New("the users could not be restored"), err)
	}
	h.done = true
	return nil
}

func (h *Inheritance) print(ui *terminal.UI) {
	for _, text := range h.notes {
		ui.Printf("%s", text)
	}
}
