package clusterclient

import (
	"fmt"
	"os"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// These suffixes turn the name of a variable with a password into the names of two others.
const (
	// FileSuffix is that of the variable which names a file with the password.
	FileSuffix = "_FILE"
	// KeepNewlineSuffix is that of the variable which is "yes" if the file's final line break belongs to the password.
	// That is so for a file of a node's config-dir.
	KeepNewlineSuffix = "_KEEP_NEWLINE"
)

// Password returns the given password, or else that of the first variable that is set, or else that in the file which
// env with FileSuffix names. It reads the file as a node reads REDOUBT_REQUIREPASS_FILE.
func Password(given, env string, otherEnvs ...string) (string, error) {
	if given != "" {
		return given, nil
	}
	for _, name := range append([]string{env}, otherEnvs...) {
		if password := os.Getenv(name); password != "" {
			return password, nil
		}
	}
	file := os.Getenv(env + FileSuffix)
	if file == "" {
		return "", nil
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("%s%s: %w", env, FileSuffix, err)
	}
	text := textfile.Decode(data)
	switch keep := os.Getenv(env + KeepNewlineSuffix); keep {
	case "yes":
		return textfile.Value(text), nil
	case "no", "":
		return textfile.Password(text), nil
	default:
		return "", fmt.Errorf("%s%s takes yes or no, got %q", env, KeepNewlineSuffix, keep)
	}
}

// AuthCommand returns the command that logs the user in with a password.
func (o Options) AuthCommand(password string) []string {
	if o.User != "" {
		return []string{"AUTH", o.User, password}
	}
	return []string{"AUTH", password}
}

// ExplainPassword adds to the error of a refused login what looks like a slip in the password.
func ExplainPassword(err error, password string) error {
	text := strings.TrimSpace(password)
	switch {
	case strings.Contains(text, "\n"):
		return fmt.Errorf("%w (the password has several lines; its file must hold nothing else)", err)
	case strings.Contains(text, " #"), strings.Contains(text, "\t#"):
		return fmt.Errorf("%w (the password seems to end with a comment, which needs a line of its own)", err)
	case text != password:
		return fmt.Errorf("%w (the password begins or ends with a blank or a line break, which was sent too)", err)
	}
	return err
}
