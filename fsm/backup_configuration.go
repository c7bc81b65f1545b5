package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/internal/aclstate"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// configuration returns what a backup says of the password, the settings and the feeds, or nil if the log has neither
// those nor users.
func (s *machineSnapshot) configuration() *backup.Configuration {
	state, feeds := s.meta.Settings, s.feeds.ForBackup()
	if state == nil && s.users.Untouched() && feeds == nil {
		return nil
	}
	c := &backup.Configuration{Version: backup.ConfigurationVersion, Settings: map[string]backup.Setting{}, Feeds: feeds}
	if hash, kept := state.Kept(keptsettings.Password); kept {
		c.Password = &hash.Text
	}
	for _, name := range keptsettings.Names {
		if v, kept := state.Kept(name); kept {
			byCommand := state.Origins[name].Op == keptsettings.OpSet
			c.Settings[name] = backup.Setting{Text: v.Text, Number: v.Number, ByCommand: byCommand}
		}
	}
	return c
}

// DropConfiguration leaves the users, the password, the settings and the feeds out of what is written from the backup.
func (r *BackupReader) DropConfiguration() { r.Meta.Configuration, r.l.s.users = nil, aclstate.New() }

// mergeConfigurations gives the metadata of a merged backup its configuration, and returns its users, which may be nil.
func mergeConfigurations(parts []*BackupReader, meta *BackupMeta) (users *acl.Users, err error) {
	all := &backup.Configuration{Version: backup.ConfigurationVersion, Settings: map[string]backup.Setting{}}
	for i, p := range parts {
		if p.Meta.Configuration == nil {
			continue
		}
		own := *p.Meta.Configuration
		meta.Configuration, meta.Shards[i].Configuration = all, &own
		mergeSettings(all, &own)
		mergeFeeds(all, &own)
		if theirs := p.l.s.users.All; theirs.Untouched() {
			continue
		} else if users, err = mergeUsers(cmp.Or(users, theirs), theirs, all, &own); err != nil {
			return nil, err
		}
	}
	slices.Sort(all.Differences)
	all.Differences = slices.Compact(all.Differences)
	return users, nil
}

func mergeSettings(all, own *backup.Configuration) {
	if all.Password != nil && own.Password != nil && *all.Password != *own.Password {
		all.Differences = append(all.Differences, keptsettings.Password)
	}
	if all.Password == nil || *all.Password == "" { // A shard without a password must not open the others.
		all.Password = cmp.Or(own.Password, all.Password)
	}
	for _, name := range keptsettings.Names {
		first, known := all.Settings[name]
		switch v, kept := own.Settings[name]; {
		case !kept:
		case !known:
			all.Settings[name] = v
		case v.Text != first.Text && (v.Number == 0 || v.Number != first.Number):
			all.Differences = append(all.Differences, name)
		}
	}
}

// mergeFeeds moves a shard's feeds and groups into the merged configuration.
func mergeFeeds(all, own *backup.Configuration) {
	for _, f := range own.Feeds {
		i := slices.IndexFunc(all.Feeds, func(first backup.Feed) bool { return first.Name == f.Name })
		if i < 0 {
			all.Feeds = append(all.Feeds, f)
			continue
		}
		first := &all.Feeds[i]
		if !slices.EqualFunc(first.Options, f.Options, bytes.Equal) {
			all.Differences = append(all.Differences, "feed "+f.Name)
		}
		groups := slices.Concat(first.Groups, f.Groups)
		slices.SortStableFunc(groups, bytes.Compare)
		first.Groups = slices.CompactFunc(groups, bytes.Equal)
	}
	own.Feeds = nil
}

// mergeUsers adds the users of a shard that the earlier shards lack.
func mergeUsers(users, theirs *acl.Users, all, own *backup.Configuration) (_ *acl.Users, err error) {
	own.OwnUsers = map[string][]string{}
	for _, u := range theirs.All() {
		if first := users.Get(u.Name); first == nil {
			if users, err = users.With(u); err != nil {
				return nil, err
			}
		} else if !slices.Equal(first.Rules(), u.Rules()) {
			own.OwnUsers[u.Name] = u.Rules()
			all.Differences = append(all.Differences, "user "+u.Name)
		}
	}
	return users, nil
}
