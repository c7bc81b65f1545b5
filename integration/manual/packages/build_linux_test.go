package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const sources = "../../.."

// buildScript packs the release 1.2.0 by its own definition, and these sources as make release does. The generated
// files, such as the man pages, take minutes to make and matter to no test, so they are empty.
const buildScript = `
	nfpm=$1 out=$2 commit=$3 old=$4 new=$5
	export SOURCE_DATE_EPOCH=1700000000
	stage() {
		mkdir -p "$1"/{man,completions}
		touch "$1"/completions/{redoubt.bash,_redoubt,redoubt.fish}
		touch "$1"/{man/redoubt.1.gz,copyright,changelog.gz,THIRD_PARTY_NOTICES}
		cp "$2" "$1/redoubt"
	}

	stage "$out/new/dist" "$new"
	VERSION=$(scripts/version.sh) deploy/pack.sh "$nfpm" linux "$out/new/dist" &

	stage "$out/old/dist" "$old"
	git archive "$commit" deploy LICENSE | tar -C "$out/old" -x
	for format in deb rpm; do
		(cd "$out/old" && VERSION=1.2.0 DIST=dist "$nfpm" package --config deploy/package/nfpm.yaml --packager $format)
	done
	wait $!

	for file in {old,new}.{deb,rpm}; do mv "$out/${file%.*}"/*."${file#*.}" "$out/$file"; done
	rm -r "$out"/{old,new}`

// buildPackages returns a folder with old.deb, old.rpm, new.deb and new.rpm.
func buildPackages(t *testing.T) string {
	t.Helper()
	pinned := regexp.MustCompile(`(?m)^NFPM=.*/(.*)$`).FindStringSubmatch(testenv.ReadText(t, sources+"/deploy/release.sh"))
	nfpm, err := filepath.Abs(filepath.Join(sources, ".cache", pinned[1], "nfpm"))
	testenv.Must(t, err)
	if _, err := os.Stat(nfpm); err != nil {
		testenv.Skipf(t, "%s: %v", nfpm, exec.ErrNotFound)
	}
	dir := t.TempDir()
	build := exec.Command("bash", "-euo", "pipefail", "-c", buildScript, "build",
		nfpm, dir, testenv.Release120, testenv.LastRelease(t), testcluster.Binary(t))
	build.Dir, build.Env = sources, append(os.Environ(), "ARCH="+runtime.GOARCH)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("the packages cannot be built: %v\n%s", err, out)
	}
	return dir
}

// A manager has the commands of dpkg or rpm. Nobody answers them, so a question makes them fail.
type manager struct {
	format string
	// install takes a package of any version. unpack stops before the package's last script, as a crash would.
	install, unpack, remove string
}

var (
	dpkg = manager{
		format:  "deb",
		install: "dpkg --no-triggers --install",
		unpack:  "dpkg --no-triggers --unpack",
		remove:  "dpkg --no-triggers --remove redoubt",
	}
	// The machines run Debian, where rpm knows of no other package.
	rpm = manager{
		format:  "rpm",
		install: rpmInstall,
		unpack:  rpmInstall + " --nopost",
		remove:  "rpm --erase redoubt",
	}
)

const rpmInstall = "rpm --nodeps --upgrade --oldpackage --replacepkgs"

// expand replaces the words INSTALL, UNPACK, REMOVE, OLD and NEW in a script.
func (p manager) expand(script string) string {
	return strings.NewReplacer("INSTALL", p.install, "UNPACK", p.unpack, "REMOVE", p.remove,
		"OLD", "/run/homes/old."+p.format, "NEW", "/run/homes/new."+p.format).Replace(script)
}
