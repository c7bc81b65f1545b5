package storage

// usersName is an optional checksummed file, like those of hints.go.
const usersName = "users"

// LoadUsers decodes the record of the node's configured users into v. It leaves v unchanged if none was saved.
func (d *Dir) LoadUsers(v any) error { return readHint(d.root.Path(), usersName, v) }

// SaveUsers replaces the record of the node's configured users. Calls must not overlap.
func (d *Dir) SaveUsers(v any) error { return d.saveHint(usersName, v) }
