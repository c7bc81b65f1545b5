package storage

// usersName and settingsName are optional checksummed files, like those of hints.go.
const (
	usersName    = "users"
	settingsName = "settings"
)

// LoadUsers decodes the record of the node's configured users into v. It leaves v unchanged if none was saved.
func (d *Dir) LoadUsers(v any) error { return readHint(d.root.Path(), usersName, v) }

// SaveUsers replaces the record of the node's configured users. Calls must not overlap.
func (d *Dir) SaveUsers(v any) error { return d.saveHint(usersName, v) }

// LoadSettings decodes into v whether the cluster keeps its settings. It leaves v unchanged if that was never saved.
func (d *Dir) LoadSettings(v any) error { return readHint(d.root.Path(), settingsName, v) }

// SaveSettings replaces what LoadSettings reads. Calls must not overlap.
func (d *Dir) SaveSettings(v any) error { return d.saveHint(settingsName, v) }
