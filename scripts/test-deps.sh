#!/bin/sh
# Makes sure that what the tests run beside Go is there: redis-server 7.0 (the oracle for replies), Tcl (which Redis's own tests are
# written in), strace (which makes disks fail), a C compiler (the race detector needs one), and Node.js with npm, redis-py, Celery and RQ
# (clients of the server), HAProxy (a way to connect), and Chromium (for the console). As root on Debian or Ubuntu, and in CI where
# sudo asks for no password, it installs them with apt-get; else it says what is missing.
# It asks nothing, and starts no service. Root also gets what cuts power and links in the chaos tests, and
# sudo, which the manual's commands use.
# With --applications it adds what only the full run of integration/apps needs: Sidekiq, its Node.js packages, and the
# current releases of the Python libraries from conda-forge. Without micromamba, the run leaves those releases out.
set -eu
cd "$(dirname "$0")/.."

applications=
[ "${1:-}" != --applications ] || applications=yes

have() { command -v "$1" >/dev/null 2>&1; }

missing=
have redis-server || missing="$missing redis-server"
have tclsh8.6 || missing="$missing tcl8.6"
[ "$(uname -s)" != Linux ] || have strace || missing="$missing strace"
[ "$(uname -s) $(id -u)" != "Linux 0" ] || { have mkfs.xfs && have nft && have ip; } || missing="$missing xfsprogs nftables iproute2"
[ "$(uname -s) $(id -u)" != "Linux 0" ] || have sudo || missing="$missing sudo"
have "${CC:-gcc}" || have cc || missing="$missing gcc libc6-dev"
have node || missing="$missing nodejs"
have npm || missing="$missing npm"
have haproxy || missing="$missing haproxy"
have chromium || have chromium-browser || have google-chrome || missing="$missing chromium"
/usr/bin/python3 -c 'import redis' 2>/dev/null || missing="$missing python3-redis"
/usr/bin/python3 -c 'import celery, rq' 2>/dev/null || missing="$missing python3-celery python3-rq"
[ -z "$applications" ] || have sidekiq || missing="$missing ruby-sidekiq"

as=
if [ "$(id -u)" != 0 ] && [ -n "${CI:-}" ] && have sudo && sudo -n true 2>/dev/null; then
	as="sudo -n"
fi

give_up() {
	echo "test-deps: $1" >&2
	echo "test-deps: the tests need:$missing" >&2
	echo "test-deps: on Debian 12 or Ubuntu 24.04: sudo apt-get update && sudo apt-get install --no-install-recommends$missing" >&2
	exit 1
}

apt() {
	# A package must not ask, and another apt may be under way. sudo passes no variables on: hence env.
	$as env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=120 -o Acquire::Retries=3 "$@" </dev/null
}

# Debian starts a service as soon as it is installed, here a Redis on port 6379. This script forbids it in Debian's way,
# unless the machine has a word of its own on that. What was put there goes away again, however the script ends.
policy=/usr/sbin/policy-rc.d
forbid_services() {
	[ ! -e "$policy" ] || return 0
	trap '$as rm -f "$policy"' EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM
	printf '#!/bin/sh\nexit 101\n' | $as tee "$policy" >/dev/null
	$as chmod 755 "$policy"
}

# Nor shall the next boot start the Redis that only the tests run.
disable_redis() {
	case $missing in *redis-server*) ;; *) return 0 ;; esac
	if have systemctl; then
		$as systemctl disable --quiet redis-server >/dev/null 2>&1 || :
	elif have update-rc.d; then
		$as update-rc.d redis-server disable >/dev/null 2>&1 || :
	fi
}

if [ -n "$missing" ]; then
	have apt-get || give_up "there is no apt-get here"
	[ "$(id -u)" = 0 ] || [ -n "$as" ] || give_up "only root can install them"
	echo "test-deps: installing:$missing"
	forbid_services
	# A mirror that is down is no harm if the packages are known already: the installation tells.
	apt update || echo "test-deps: apt-get update failed" >&2
	# shellcheck disable=SC2086 # a list of words
	apt install --no-install-recommends $missing || give_up "apt-get could not install them"
	disable_redis
fi

if [ -n "$applications" ]; then
	programs=integration/apps/programs
	if ! cmp -s $programs/package-lock.json $programs/node_modules/.installed; then
		(cd $programs && npm ci --ignore-scripts --omit=optional --no-audit --no-fund)
		cp $programs/package-lock.json $programs/node_modules/.installed
	fi
	python=$PWD/.cache/python-clients
	[ -x "$python/bin/celery" ] ||
		micromamba create --quiet --yes --prefix "$python" --override-channels --channel conda-forge \
			python=3.12 celery=5.6.3 rq=2.4.1 redis-py=7.4.0 ||
		echo "test-deps: cannot install the current Celery, RQ and redis-py with micromamba" >&2
fi

version=$(redis-server --version)
case $version in
*v=7.0.*) ;;
*)
	echo "test-deps: the tests compare with redis-server 7.0 (Debian 12 and Ubuntu 24.04 have it); here is: $version" >&2
	exit 1
	;;
esac
