package clusterclient

import (
	"fmt"
	"os"
)

// FileSuffix turns the name of a variable with a password into that of one which names a file with it.
const FileSuffix = "_FILE"

// Password returns the given password, or else that of the first variable that is set, or else the content of the file
// that env with FileSuffix names. As in a node's config-dir, a final newline belongs to the password.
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
	password, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("%s%s: %w", env, FileSuffix, err)
	}
	return string(password), nil
}
