package clusterclient

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// FileSuffix turns the name of a variable with a password into that of one which names a file with it.
const FileSuffix = "_FILE"

// Password returns the given password, or else that of the first variable that is set, or else the content of the file
// that env with FileSuffix names. The content is unchanged, because only a server can tell which of its forms is meant.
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

// PasswordForms returns what a server may have made of a password that was saved in a file, beginning with the password
// itself. A node decodes the text of such a file. It drops the final line break of REDOUBT_REQUIREPASS_FILE, but keeps
// that of config-dir. Most passwords have only one form, and no form is empty.
func PasswordForms(password string) (forms []string) {
	text := string(textfile.Decode([]byte(password)))
	for _, form := range []string{
		password, strings.TrimRight(text, "\r\n"), text, strings.TrimRight(password, "\r\n"), strings.TrimSpace(text),
	} {
		if form != "" && !slices.Contains(forms, form) {
			forms = append(forms, form)
		}
	}
	return forms
}

// Passwords returns what a login tries, in that order.
func (o Options) Passwords() []string {
	if o.ExactPassword && o.Password != "" {
		return []string{o.Password}
	}
	return append(PasswordForms(o.Password), PasswordForms(o.OtherPassword)...)
}

// AuthCommand returns the command that logs the user in with a password.
func (o Options) AuthCommand(password string) []string {
	if o.User != "" {
		return []string{"AUTH", o.User, password}
	}
	return []string{"AUTH", password}
}

// AcceptedPassword returns the one of Passwords that a server takes, for a caller that must pass it on. If it finds
// none, it returns Password, whose use then shows the cause.
func (o Options) AcceptedPassword(ctx context.Context, addr string) string {
	passwords := o.Passwords()
	if len(passwords) < 2 {
		return o.Password
	}
	exact := o
	exact.ExactPassword = true
	for _, exact.Password = range passwords {
		c, err := Dial(ctx, addr, exact)
		if err == nil {
			_ = c.Close()
			return exact.Password
		}
		if !as[LoginError](err) {
			break
		}
	}
	return o.Password
}

// ExplainPassword adds to the error of a refused login what looks like a slip in the password's file.
func ExplainPassword(err error, password string) error {
	text := strings.TrimSpace(string(textfile.Decode([]byte(password))))
	switch {
	case strings.Contains(text, "\n"):
		return fmt.Errorf("%w (the password has several lines; its file must hold nothing else)", err)
	case strings.Contains(text, " #"), strings.Contains(text, "\t#"):
		return fmt.Errorf("%w (the password seems to end with a comment, which needs a line of its own)", err)
	}
	return err
}
