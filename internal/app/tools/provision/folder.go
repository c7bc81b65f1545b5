package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// folder is the absolute path of what Init writes.
type folder string

// The files of the folder.
const (
	planFile       = "cluster.json"
	caCert         = "ca.crt"
	formerCA       = "former-ca.crt"
	caKey          = "ca.key"
	clientSecret   = "secrets/requirepass"
	nodeSecret     = "secrets/masterauth"
	proxySecret    = "secrets/proxy-password"
	appSecret      = "secrets/app-password"
	monitorSecret  = "secrets/monitor-password"
	archiveSecret  = "secrets/archive.env"
	prometheusFile = "prometheus.yml"
	proxyFile      = "app.proxy"
	envFile        = "env"
)

var (
	// passwordFiles are created in this order. The administrator's password shows that the optional ones were made.
	passwordFiles = []string{appSecret, monitorSecret, clientSecret, nodeSecret, proxySecret}
	optionalFiles = []string{appSecret, monitorSecret, archiveSecret}
)

var errEdited = errors.New("was edited and stays as it is")

// sources has the files that all bundles draw on, by name and without their final line breaks.
type sources map[string]string

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

func (f folder) lacks(name string) bool {
	_, err := os.Lstat(f.path(name))
	return errors.Is(err, fs.ErrNotExist)
}

// lock creates the folder, and keeps a second run from making other secrets at the same time.
func (f folder) lock() (io.Closer, error) {
	if err := dirfd.MakeDirs(string(f)); err != nil {
		return nil, err
	}
	dir, err := os.Open(string(f))
	if err != nil {
		return nil, err
	}
	// Other errors come from file systems without locks, which are no reason to refuse.
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.Join(fmt.Errorf("another redoubt init is writing %s", f), dir.Close())
	}
	return dir, nil
}

func (f folder) write(name, text string) error {
	return atomicfile.WriteForOwner(string(f), planFile, name, []byte(text))
}

// ensure returns the tidied content of a file, which it creates if there is none.
func (f folder) ensure(name string, create func() ([]byte, error)) (string, error) {
	if !f.lacks(name) {
		return readTidy(f.path(name))
	}
	return f.replace(name, create)
}

func (f folder) replace(name string, create func() ([]byte, error)) (string, error) {
	data, err := create()
	if err != nil {
		return "", fmt.Errorf("create %s: %w", f.path(name), err)
	}
	return string(data), f.write(name, string(data))
}

// derive brings a sealed file up to date, unless somebody has edited it.
func (f folder) derive(name, text string) error {
	sealed := text + sealOf(text)
	if f.lacks(name) {
		return f.write(name, sealed)
	}
	file, err := readLines(f.path(name))
	if err != nil || file == sealed {
		return err
	}
	switch old, seal := cutSeal(asWritten(file)); {
	case seal == sealOf(old):
		return f.write(name, sealed)
	case strings.HasPrefix(tidy(seal), sealOf(text)):
		return nil
	case strings.HasPrefix(tidy(seal), sealOf(withoutMetrics(text))): // An edited app.proxy of 1.1.0 still fits.
		return nil
	case strings.HasPrefix(tidy(seal), sealOf(withChoice(text))): // So does an edited file of a node of 1.2.0.
		return nil
	}
	return fmt.Errorf("%s is out of date, but %w; move it away, and run this again", f.path(name), errEdited)
}

// removeSecretsOf removes the bundles and keys of hosts. Their certificates stay, as a record of what was signed.
func (f folder) removeSecretsOf(hosts []string) error {
	var errs []error
	for _, host := range hosts {
		errs = append(errs, os.RemoveAll(f.path(host+".node")), os.RemoveAll(f.path("tls/"+host+".key")))
	}
	return errors.Join(errs...)
}

func (f folder) readPlan() (*plan, error) {
	if f.lacks(planFile) {
		return &plan{Version: planVersion}, nil
	}
	text, err := readTidy(f.path(planFile))
	if err != nil {
		return nil, err
	}
	p := new(plan)
	if err := json.Unmarshal([]byte(text), p); err != nil {
		return nil, fmt.Errorf("%s: %w", f.path(planFile), err)
	}
	if p.Version != planVersion || len(p.Founders) == 0 || len(p.Hosts) == 0 {
		return nil, fmt.Errorf("%s lacks its hosts, or is from a newer release", f.path(planFile))
	}
	p.noteLeavers()
	return p, nil
}

func (f folder) writePlan(p *plan) error {
	data, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	return f.write(planFile, string(data)+"\n")
}

func (f folder) readSources() (sources, error) {
	s := make(sources)
	for _, name := range append([]string{caCert, archiveSecret}, passwordFiles...) {
		if slices.Contains(optionalFiles, name) && f.lacks(name) {
			continue
		}
		read := readTidy
		if slices.Contains(passwordFiles, name) {
			read = readLimited
		}
		text, err := read(f.path(name))
		if err != nil {
			return nil, fmt.Errorf("%w; put the cluster's own back, because a new one would not fit", err)
		}
		s[name] = strings.TrimRight(text, "\r\n")
		if s[name] == "" {
			return nil, fmt.Errorf("%s is empty", f.path(name))
		}
	}
	return s, nil
}
