package provision

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

var (
	variableLine = regexp.MustCompile(`^([A-Z][A-Z0-9_]*)=(.*)`)
	// remark matches a value, in quotes or not, that is followed by a comment.
	remark = regexp.MustCompile(`^\s*("[^"]*"\s*|'[^']*'\s*|[^"'\s].*\s|\s)(#|;|//)`)
	// unclosedQuote matches a value that systemd would continue in the next line.
	unclosedQuote = regexp.MustCompile(`^\s*("[^"]*|'[^']*)$`)
	// blankTail matches the line break of the last line with text, and all that follows.
	blankTail = regexp.MustCompile(`[\r\n]\s*\z`)
)

func (o *Init) readCredentials() (string, error) {
	if o.CredentialsFile == "" {
		return "", nil
	}
	text, err := readTidy(o.CredentialsFile)
	if err != nil {
		return "", err
	}
	return text, checkCredentials(o.CredentialsFile, text)
}

// checkCredentials looks for slips in a file that systemd will read as an EnvironmentFile. Its errors show no value.
func checkCredentials(path, text string) error {
	const keyID, secretKey = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"
	errForm := fmt.Errorf("%s must have only lines such as %s=VALUE, without export", path, keyID)
	hasValue := make(map[string]bool)
	for _, line := range activeLines(text) {
		parts := variableLine.FindStringSubmatch(line)
		if parts == nil {
			return errForm
		}
		name, value := parts[1], parts[2]
		if remark.MatchString(value) {
			return fmt.Errorf("in %s, the remark behind %s would become a part of the value; "+
				"give it a line of its own, or quote a value that is meant so", path, name)
		}
		if unclosedQuote.MatchString(value) {
			return fmt.Errorf("in %s, the quote that begins the value of %s is not closed", path, name)
		}
		hasValue[name] = strings.Trim(value, `"' `) != ""
	}
	_, namesID := hasValue[keyID]
	_, namesSecret := hasValue[secretKey]
	switch {
	case len(hasValue) == 0:
		return errForm
	case !namesID && !namesSecret: // The file may name a profile or a role instead.
	case !hasValue[keyID]:
		return fmt.Errorf("%s has no value for %s", path, keyID)
	case !hasValue[secretKey]:
		return fmt.Errorf("%s has no value for %s", path, secretKey)
	}
	return nil
}

// readPasswords returns the passwords whose files exist. It reads a file as the server reads REDOUBT_REQUIREPASS_FILE.
//
// Release 1.1.0 removed only the final line breaks, so a byte order mark became a part of the password. The nodes may
// have such a password, so it stays if it was issued, and also if the folder has no bundle left that could tell.
func (f folder) readPasswords(ui *terminal.UI, issued sources) (sources, error) {
	passwords := make(sources)
	for _, name := range passwordFiles {
		if f.lacks(name) {
			continue
		}
		text, err := readLimited(f.path(name))
		if err != nil {
			return nil, err
		}
		literal, password := strings.TrimRight(text, "\r\n"), blankTail.ReplaceAllString(decode(text), "")
		switch {
		case literal != "" && !slices.Contains(optionalFiles, name) &&
			(literal == issued[name] || issued[name] == "" && !f.lacks(planFile)):
			password = literal
		case password == "":
			return nil, fmt.Errorf("%s is empty", f.path(name))
		case strings.ContainsAny(password, "\r\n\x00"):
			return nil, errNotOneLine(f.path(name))
		}
		if strings.Contains(password, "\n") || tidy(password) != password+"\n" || remark.MatchString(password) {
			ui.Warnf("the password in %s includes a byte order mark, blanks, a remark or a further line, "+
				"which clients must send too", f.path(name))
		}
		passwords[name] = password
	}
	return passwords, nil
}

func errNotOneLine(path string) error {
	return fmt.Errorf("%s must have one line of plain text, with the password and nothing else, not even an empty "+
		"line in front", path)
}

// issuedPasswords returns the passwords in the bundles of the folder, as far as those can be read.
func (f folder) issuedPasswords(hosts []string) sources {
	proxy, _ := readBundle(f.path(proxyFile))
	issued := sources{proxySecret: issuedToProxy(proxy[proxyPass])}
	for _, host := range hosts {
		b, readErr := readBundle(f.path(host + ".node"))
		cfg, parseErr := parseSettings(b[nodeConf])
		if cmp.Or(readErr, parseErr) == nil {
			issued[clientSecret], issued[nodeSecret] = cfg.String("requirepass"), cfg.String("masterauth")
			break
		}
	}
	return issued
}

// respellPasswords saves each password so that "$(cat FILE)", as in env and in the manual, gives what the nodes get.
func (f folder) respellPasswords(passwords sources) error {
	var errs []error
	for name, password := range passwords {
		text, err := readLimited(f.path(name))
		if err == nil && strings.TrimRight(text, "\n") != password {
			err = f.write(name, password+"\n")
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
