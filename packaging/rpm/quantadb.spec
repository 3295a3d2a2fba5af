# rpmbuild -ba --define 'pgmajorversion 18' quantadb.spec
%global sname quantadb
%global raftversion 0.22.1
%global _build_id_links none

%{!?pgmajorversion:%global pgmajorversion 18}
%{!?pginstdir:%global pginstdir /usr/pgsql-%{pgmajorversion}}
%{!?pgconfig:%global pgconfig %{pginstdir}/bin/pg_config}
# The headers of a minor release can call functions that the earlier ones lack.  "~" admits a prerelease.
%global pgversion %(%{pgconfig} --version 2>/dev/null | grep -oE '^PostgreSQL [0-9]+[.][0-9]+' | cut -d ' ' -f 2 | grep . || echo '%{pgmajorversion}~')
%global clientdir %{_libexecdir}/%{sname}_%{pgmajorversion}-client
%global dropindir /usr/lib/systemd/system/postgresql-%{pgmajorversion}.service.d

Name:		%{sname}_%{pgmajorversion}
Version:	0.6.0
Release:	1%{?dist}
Summary:	High availability for PostgreSQL, as an extension
Group:		Applications/Databases
License:	PostgreSQL AND LGPL-3.0-only WITH LGPL-3.0-linking-exception
# The archive that "make dist" creates.
Source0:	%{sname}-%{version}.zip
# RHEL has no package of libraft, so it is linked statically.
Source1:	https://github.com/cowsql/raft/archive/v%{raftversion}/raft-%{raftversion}.tar.gz

BuildRequires:	postgresql%{pgmajorversion}-devel postgresql%{pgmajorversion}-server
BuildRequires:	autoconf automake gcc libtool make unzip util-linux
BuildRequires:	pkgconfig(gnutls)
BuildRequires:	pkgconfig(icu-uc)
BuildRequires:	pkgconfig(krb5-gssapi)
BuildRequires:	pkgconfig(libcurl) >= 7.66
BuildRequires:	pkgconfig(liblz4)
BuildRequires:	pkgconfig(libmicrohttpd) >= 0.9.71
BuildRequires:	pkgconfig(libzstd)
BuildRequires:	pkgconfig(openssl) >= 3
Requires:	postgresql%{pgmajorversion}-server >= %{pgversion}
# These are loaded at run time, so rpmbuild does not find them.
Requires:	gnutls%{?_isa} libcurl%{?_isa} >= 7.66 libmicrohttpd%{?_isa}
Requires(post):	%{_sbindir}/update-alternatives
Requires(preun):	%{_sbindir}/update-alternatives
Suggests:	jq
Suggests:	pgbackrest
Provides:	bundled(raft) = %{raftversion}

%description
QuantaDB turns unmodified PostgreSQL servers into one highly available
cluster. The servers elect a primary with Raft, commits wait for a majority,
and a failed primary is replaced automatically. It needs no agent and no
external configuration store.

%package client
Summary:	Command-line tool for QuantaDB clusters
Group:		Applications/Databases
License:	PostgreSQL
Requires:	postgresql%{pgmajorversion}-libs
Requires(post):	%{_sbindir}/update-alternatives
Requires(preun):	%{_sbindir}/update-alternatives

%description client
The program quantadb shows and operates a QuantaDB cluster from any machine
that can connect to it. This package needs no PostgreSQL server. The package
for the server includes the program too.

%prep
%setup -q -n %{sname}-%{version} -a 1
cp -p raft-%{raftversion}/LICENSE LICENSE.raft
# The links in docs lead out of that directory, so they are replaced with their files.
cp -RLp docs docs.files && rm -r docs && mv docs.files docs

%build
%make_build PG_CONFIG=%{pgconfig} RAFT_SOURCE=raft-%{raftversion}

%install
%make_install PG_CONFIG=%{pgconfig} pkglibdir=%{pginstdir}/lib datadir=%{pginstdir}/share \
	bindir=%{pginstdir}/bin mandir=%{pginstdir}/share/man
install -D -m 755 packaging/container/wait-for-storage.sh %{buildroot}%{pginstdir}/bin/%{sname}-wait-for-storage
install -D -m 644 packaging/systemd/quantadb.conf %{buildroot}%{dropindir}/10-%{sname}.conf
install -D -m 755 %{buildroot}%{pginstdir}/bin/%{sname} %{buildroot}%{clientdir}/%{sname}

%post
%{_sbindir}/update-alternatives --install %{_bindir}/%{sname} %{sname} %{pginstdir}/bin/%{sname} %{pgmajorversion} \
	--slave %{_bindir}/%{sname}-backup %{sname}-backup %{pginstdir}/bin/%{sname}-backup

%preun
[ "$1" != 0 ] || %{_sbindir}/update-alternatives --remove %{sname} %{pginstdir}/bin/%{sname}

%post client
# The priority is low, so that a server keeps the program that was built with its library.
%{_sbindir}/update-alternatives --install %{_bindir}/%{sname} %{sname} %{clientdir}/%{sname} 1

%preun client
[ "$1" != 0 ] || %{_sbindir}/update-alternatives --remove %{sname} %{clientdir}/%{sname}

%files client
%license LICENSE
%doc docs/reference/cli.md
%{clientdir}

%files
%license LICENSE LICENSE.raft
%doc README.md CHANGELOG.md SECURITY.md docs
%{pginstdir}/bin/%{sname}
%{pginstdir}/bin/%{sname}-backup
%{pginstdir}/bin/%{sname}-branch
%{pginstdir}/bin/%{sname}-verify-backup
%{pginstdir}/bin/%{sname}-wait-for-storage
%{pginstdir}/lib/%{sname}.so
%{pginstdir}/share/extension/%{sname}*.control
%{pginstdir}/share/extension/%{sname}*--*.sql
%{pginstdir}/share/man/man1/%{sname}.1*
%{pginstdir}/share/%{sname}
%dir %{dropindir}
%{dropindir}/10-%{sname}.conf

%changelog
* Tue Jan 05 2027 QuantaDB contributors <contributors@quantadb.example> - 0.6.0-1
- See CHANGELOG.md

* Mon Jan 04 2027 QuantaDB contributors <contributors@quantadb.example> - 0.5.0-1
- See CHANGELOG.md

* Thu Dec 31 2026 QuantaDB contributors <contributors@quantadb.example> - 0.4.0-1
- See CHANGELOG.md

* Tue Dec 29 2026 QuantaDB contributors <contributors@quantadb.example> - 0.3.0-1
- Initial RPM packaging
