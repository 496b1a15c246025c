# scripts/release defines package_version, root (the files to package) and scripts (the Debian
# package's maintainer scripts).

# The files are finished: rpmbuild must not strip, compress or rewrite them.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# The same commit gives the same package.
%global _buildhost treenode
%global source_date_epoch_from_changelog 0
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: treenode
Version: %{package_version}
Release: 1
Summary: Replicated store of resource provider trees
License: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND MIT AND MIT-0 AND MPL-2.0
URL: https://github.com/treenode/treenode
AutoReqProv: no
Requires(pre): /usr/bin/getent /usr/sbin/useradd
Requires(post): coreutils
Requires(preun): grep
Requires(postun): coreutils
Recommends: ca-certificates
Recommends: polkit

%description
treenode keeps trees of resource providers (hosts, NUMA nodes, GPUs, storage
pools) and what consumers claim of them on several nodes that agree by Raft.
It serves the API of OpenStack's Placement from one binary without a database.

%install
cp -a "%{root}/." "%{buildroot}"

# The configuration and the data are not listed, so neither an upgrade nor an erase touches them.
%files
/usr/bin/treenode
/usr/lib/systemd/system/*.service
/usr/lib/systemd/system/multi-user.target.wants/treenode-linger.service
%dir /usr/lib/systemd/system/user@.service.d
/usr/lib/systemd/system/user@.service.d/10-treenode.conf
/usr/lib/systemd/user/*.service
/usr/share/treenode
/usr/share/bash-completion/completions/treenode
/usr/share/fish/vendor_completions.d/treenode.fish
/usr/share/zsh/site-functions/_treenode
%config(noreplace) /etc/needrestart/conf.d/treenode.conf
%license /usr/share/licenses/treenode
%doc /usr/share/doc/treenode
%doc /usr/share/man/man1/*

# Debian's postinst would create the users with adduser, whose options only Debian has.
%pre
set -e
add_user() {
    ! getent passwd "$1" >/dev/null || return 0
    group=--user-group
    ! getent group "$1" >/dev/null || group=--gid=$1
    useradd --system "$group" --no-create-home --home-dir "$2" --shell /usr/sbin/nologin "$1"
}
add_user treenode /var/lib/treenode
add_user treenode-agent /nonexistent

# The other scriptlets are Debian's, with the arguments that dpkg would give. rpm gives the number of
# versions that are installed afterwards. In an upgrade it runs the old version's preun and postun
# after the new version's post, so they must then stop nothing. rpm has no purge.
%post
if [ "$1" -eq 1 ]; then set -- configure; else set -- configure previous; fi
%include %{scripts}/postinst

%preun
if [ "$1" -eq 0 ]; then set -- remove; else set -- upgrade; fi
%include %{scripts}/prerm

%postun
if [ "$1" -eq 0 ]; then set -- remove; else set -- upgrade; fi
%include %{scripts}/postrm
