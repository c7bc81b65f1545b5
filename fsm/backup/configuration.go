package backup

// ConfigurationVersion is the newest version of a Configuration.
const ConfigurationVersion = 1

// Configuration is what a cluster keeps in its log beside the data. A backup that has one also has the cluster's users,
// in the field redoubt-users, unless those were never changed. Releases up to 1.2.0 write neither, and restore such a
// backup without them.
type Configuration struct {
	Version int `json:"version"`
	// Password is the SHA-256 of requirepass in hexadecimal, or "" for no password. It is nil if each node had its own.
	Password *string `json:"password,omitempty"`
	// Settings lacks those of which each node had its own value.
	Settings map[string]Setting `json:"settings,omitempty"`
	Feeds    []Feed             `json:"feeds,omitempty"`
	// Differences names the users, settings and feeds in which the shards of a merged backup differed. The backup has
	// those of the first shard that had them, and Meta.Shards the others.
	Differences []string `json:"differences,omitempty"`
	// OwnUsers is only set in Meta.Shards. It has the rules of the shard's users that differ from the backup's.
	OwnUsers map[string][]string `json:"own_users,omitempty"`
}

// Setting is the value of a setting.
type Setting struct {
	// Text is an argument of CONFIG SET, and Number the bytes, milliseconds or count that it stands for, or 0.
	Text   string `json:"text"`
	Number int64  `json:"number,omitempty"`
	// ByCommand is set if the value came from CONFIG SET, and not from the nodes' configuration.
	ByCommand bool `json:"by_command,omitempty"`
}

// Feed is a change feed without its records. A restore tells its consumers to start over in any case.
type Feed struct {
	Name string `json:"name"`
	// Options follow the name in FEED CREATE. Groups has the names of the consumer groups.
	Options [][]byte `json:"options"`
	Groups  [][]byte `json:"groups,omitempty"`
}
