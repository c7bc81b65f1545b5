#!/bin/sh
# Makes sure that what the tests run beside Go is there: redis-server 7.0 (the oracle for replies), Tcl (which Redis's own tests are
# written in), strace (which makes disks fail), a C compiler (the race detector needs one), and redis-py, Celery and RQ
# (clients of the server), HAProxy (a way to connect), promtool (for the alert rules), Chromium (for the console), zsh
# (in which the manual's commands must work too), and nfpm and rpm (which build and install the packages).
# scripts/install-packages.sh installs what is missing, or says how to. Root also gets what cuts power and links in the chaos tests,
# and sudo, which the manual's commands use. make test needs none of this.
# With --applications it adds what only make test-full needs: qemu-user, Sidekiq, parts of Django, Rails, Laravel and Symfony, the Node.js
# packages of integration/apps, and the current releases of the Python libraries from conda-forge. Without micromamba, the run leaves those
# releases out.
set -eu
cd "$(dirname "$0")/.."

applications=
[ "${1:-}" != --applications ] || applications=yes

have() { command -v "$1" >/dev/null 2>&1; }
# have_php reports whether PHP has its client of Redis, and the libraries in the named folders.
have_php() {
	for library; do
		php -r "require '$library/autoload.php'; new Redis;" >/dev/null 2>&1 || return 1
	done
}

# The clients in JavaScript need a newer Node.js than Debian 12 and Ubuntu 24.04 have, so this script only checks the version.
if ! have npm || ! node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null; then
	echo "test-deps: the tests need Node.js 26 or later with npm (https://nodejs.org); here is: $(node --version 2>&1)" >&2
	exit 1
fi

missing=
have redis-server || missing="$missing redis-server"
have tclsh8.6 || missing="$missing tcl8.6"
[ "$(uname -s)" != Linux ] || have strace || missing="$missing strace"
[ "$(uname -s) $(id -u)" != "Linux 0" ] || { have mkfs.xfs && have nft && have ip; } || missing="$missing xfsprogs nftables iproute2"
[ "$(uname -s) $(id -u)" != "Linux 0" ] || have sudo || missing="$missing sudo"
[ "$(uname -s) $(id -u)" != "Linux 0" ] || { have ssh && [ -x /usr/sbin/sshd ]; } || missing="$missing openssh-client openssh-server"
[ "$(uname -s) $(id -u)" != "Linux 0" ] || have spiped || missing="$missing spiped"
[ "$(uname -s)" != Linux ] || have rpm || missing="$missing rpm"
have "${CC:-gcc}" || have cc || missing="$missing gcc libc6-dev"
have zsh || missing="$missing zsh"
have haproxy || missing="$missing haproxy"
have promtool || missing="$missing prometheus"
have chromium || have chromium-browser || have google-chrome || missing="$missing chromium"
/usr/bin/python3 -c 'import redis' 2>/dev/null || missing="$missing python3-redis"
/usr/bin/python3 -c 'import celery, rq' 2>/dev/null || missing="$missing python3-celery python3-rq"
[ -z "$applications" ] || have sidekiq || missing="$missing ruby-sidekiq"
if [ -n "$applications" ]; then
	/usr/bin/python3 -c 'import django, django_redis' 2>/dev/null || missing="$missing python3-django python3-django-redis"
	ruby -e 'gem "actionpack"; gem "redis"' 2>/dev/null || missing="$missing ruby-actionpack ruby-redis"
	have_php Illuminate/Queue Illuminate/Redis || missing="$missing php-cli php-redis php-illuminate-queue php-illuminate-redis"
	have_php Illuminate/Cache Illuminate/Config Illuminate/Session ||
		missing="$missing php-illuminate-cache php-illuminate-config php-illuminate-session"
	have_php Symfony/Component/Cache Symfony/Component/Lock Symfony/Component/HttpFoundation ||
		missing="$missing php-symfony-cache php-symfony-lock php-symfony-http-foundation"
fi
[ -z "$applications" ] || [ "$(uname -s)" != Linux ] || have qemu-aarch64 || missing="$missing qemu-user"

# shellcheck disable=SC2086 # a list of words
[ -z "$missing" ] || scripts/install-packages.sh $missing

nfpm=$(sed -n 's/^NFPM=//p' deploy/release.sh)
nfpm_dir=$PWD/.cache/${nfpm##*/}
if [ "$(uname -s)" = Linux ] && [ ! -x "$nfpm_dir/nfpm" ]; then
	echo "test-deps: installing nfpm into $nfpm_dir"
	GOBIN=$nfpm_dir "${GO:-go}" install "$nfpm"
fi

if [ -n "$applications" ]; then
	programs=integration/apps/programs
	if ! cmp -s $programs/package-lock.json $programs/node_modules/.installed; then
		echo "test-deps: installing the packages of $programs with npm"
		(cd $programs && npm ci --ignore-scripts --omit=optional --no-audit --no-fund)
		cp $programs/package-lock.json $programs/node_modules/.installed
	fi
	python=$PWD/.cache/python-clients
	if [ ! -x "$python/bin/celery" ]; then
		echo "test-deps: installing Celery, RQ and redis-py into $python"
		micromamba create --quiet --yes --prefix "$python" --override-channels --channel conda-forge \
			python=3.12 celery=5.6.3 rq=2.4.1 redis-py=7.4.0 ||
			echo "test-deps: cannot install the current Celery, RQ and redis-py with micromamba" >&2
	fi
fi

version=$(redis-server --version)
case $version in
*v=7.0.*) ;;
*)
	echo "test-deps: the tests compare with redis-server 7.0 (Debian 12 and Ubuntu 24.04 have it); here is: $version" >&2
	exit 1
	;;
esac
