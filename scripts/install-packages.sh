#!/bin/sh
# Installs Debian packages that only the tests or benchmarks need: scripts/install-packages.sh PACKAGE...
# It names them first, asks nothing, leaves no service running or enabled, and keeps the default browser. It needs root, or in CI
# a sudo that asks for no password. Otherwise it prints the command and fails.
set -eu
missing=" $*"

have() { command -v "$1" >/dev/null 2>&1; }

as=
if [ "$(id -u)" != 0 ] && [ -n "${CI:-}" ] && have sudo && sudo -n true 2>/dev/null; then
	as="sudo -n"
fi

give_up() {
	echo "install-packages: $1" >&2
	echo "install-packages: the tests need:$missing" >&2
	echo "install-packages: on Debian 12 or Ubuntu 24.04: sudo apt-get update && sudo apt-get install --no-install-recommends$missing" >&2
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

disable() {
	$as systemctl disable --quiet "$1" || :
	$as update-rc.d "$1" disable || :
}

# Nor shall the next boot start what only the tests run, or a link open in their browser. Packages that were there stay as they are.
undo_defaults() {
	for package in $missing; do
		case $package in
		redis-server | haproxy | prometheus) disable "$package" ;;
		etcd-server) disable etcd ;;
		openssh-server) disable ssh ;;
		chromium)
			$as update-alternatives --remove x-www-browser /usr/bin/chromium || :
			$as update-alternatives --remove gnome-www-browser /usr/bin/chromium || :
			;;
		esac >/dev/null 2>&1
	done
}

have apt-get || give_up "there is no apt-get here"
[ "$(id -u)" = 0 ] || [ -n "$as" ] || give_up "only root can install them"
echo "install-packages: installing these packages with apt-get, with their services disabled (make test needs none):$missing"
forbid_services
# A mirror that is down is no harm if the packages are known already: the installation tells.
apt update || echo "install-packages: apt-get update failed" >&2
# shellcheck disable=SC2086 # a list of words
apt install --no-install-recommends $missing || give_up "apt-get could not install them"
undo_defaults
