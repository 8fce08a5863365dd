#!/usr/bin/env bash
# Builds a tarball, a Debian package, the Helm chart and their checksums in target/dist. See docs/operations/packages.md.
set -euo pipefail
programs="${EUNOE_BINARIES:+$(realpath "$EUNOE_BINARIES")}"
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/dist/tools.sh
need dpkg-dev:dpkg-shlibdeps binutils:strip help2man:help2man gettext-base:envsubst jq:jq
umask 022
maintainer="${EUNOE_MAINTAINER:-$(git log -1 --format='%an <%ae>')}"
SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}"
export SOURCE_DATE_EPOCH

if [ -z "$programs" ]; then
    scripts/dist/pgo.sh
    programs="$CARGO_TARGET_DIR/pgo-programs"
fi
version="$("$programs/eunoe" --version | cut -d' ' -f2)"
if [ "$("$programs/eunoed" --version | cut -d' ' -f2)" != "$version" ]; then
    echo "eunoe and eunoed in $programs have different versions" >&2
    exit 1
fi

mkdir -p "$CARGO_TARGET_DIR"
work="$(mktemp -d "$(realpath "$CARGO_TARGET_DIR")/dist.XXXXXX")"
trap 'rm -rf "$work"' EXIT
mkdir "$work/dist"

# The tarball has the layout of /usr/local.
name="eunoe-$version-$(uname -m)-linux"
tree="$work/$name"
mkdir -p "$tree"/{bin,share/{doc/eunoe,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}}
for program in eunoe eunoed; do
    # Symbols stay, so that backtraces have names.
    strip --strip-debug -o "$tree/bin/$program" "$programs/$program"
    chmod 755 "$tree/bin/$program"
    scripts/dist/man-pages.sh "$tree/bin/$program" "$tree/share/man/man1"
done
"$tree/bin/eunoe" completions bash >"$tree/share/bash-completion/completions/eunoe"
"$tree/bin/eunoe" completions zsh >"$tree/share/zsh/site-functions/_eunoe"
"$tree/bin/eunoe" completions fish >"$tree/share/fish/vendor_completions.d/eunoe.fish"
install -D -m 644 deploy/systemd/eunoed.service "$tree/lib/systemd/system/eunoed.service"
install -D -m 644 deploy/systemd/eunoe.sysusers "$tree/lib/sysusers.d/eunoe.conf"
install -m 644 LICENSE "$tree/share/doc/eunoe/"
scripts/dist/licences.sh | gzip -9n >"$tree/share/doc/eunoe/THIRD-PARTY.gz"
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -c "$name" |
    gzip -n >"$work/dist/$name.tar.gz"

# The layout of `helm package`, but reproducible.
if ! grep -qx "version: $version" helm/eunoe/Chart.yaml; then
    echo "the chart does not have the programs' version $version" >&2
    exit 1
fi
mkdir "$work/chart"
cp -r helm/eunoe "$work/chart"
# A runtime would look for the bare name at Docker Hub.
sed -i "s|^  repository: eunoe$|  repository: ${EUNOE_IMAGE:-eunoe}|" "$work/chart/eunoe/values.yaml"
tar -C "$work/chart" --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --mtime="@$SOURCE_DATE_EPOCH" -c eunoe |
    gzip -n >"$work/dist/eunoe-$version.tgz"

# The package has the same files, at Debian's paths.
root="$work/debian/eunoe"
mkdir -p "$root"/{DEBIAN,usr,lib/systemd/system}
mv "$tree"/{bin,share} "$root/usr/"
mv "$root"/usr/share/zsh/{site-functions,vendor-completions}
sed 's|/usr/local/bin/|/usr/bin/|' deploy/systemd/eunoed.service >"$root/lib/systemd/system/eunoed.service"
rm "$root/usr/share/doc/eunoe/LICENSE"
install -m 644 deploy/debian/copyright "$root/usr/share/doc/eunoe/"
install -m 644 -D deploy/debian/lintian-overrides "$root/usr/share/lintian/overrides/eunoe"
install -m 755 deploy/debian/{postinst,prerm,postrm} "$root/DEBIAN/"
# A tilde sorts a pre-release before its release.
version="${version//-/\~}"
printf 'eunoe (%s) stable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' \
    "$version" "$version" "$maintainer" "$(date -uR -d "@$SOURCE_DATE_EPOCH")" |
    gzip -9n >"$root/usr/share/doc/eunoe/changelog.gz"
# dpkg-shlibdeps needs a source package's control file, but none of its fields.
touch "$work/debian/control"
libraries="$(cd "$work" && dpkg-shlibdeps -O debian/eunoe/usr/bin/*)"
VERSION="$version" ARCHITECTURE="$(dpkg --print-architecture)" MAINTAINER="$maintainer" \
    SIZE="$(du -sk --apparent-size "$root" | cut -f1)" LIBRARIES="${libraries#shlibs:Depends=}" \
    envsubst <deploy/debian/control >"$root/DEBIAN/control"
(cd "$root" && find lib usr -type f | LC_ALL=C sort | xargs md5sum >DEBIAN/md5sums)
dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$work/dist" >/dev/null

scripts/release/checksums.sh "$work/dist"
rm -rf "$CARGO_TARGET_DIR/dist"
mv "$work/dist" "$CARGO_TARGET_DIR/dist"
ls -1 "$CARGO_TARGET_DIR"/dist/*
