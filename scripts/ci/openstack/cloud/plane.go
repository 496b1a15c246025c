package cloud

import (
	"context"
	"crypto/rand"
	"embed"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"

	"golang.org/x/sync/errgroup"

	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/scripts/stage"
)

//go:embed configurations
var configurations embed.FS

// unpacked are the packages to unpack rather than install, because installing them starts services or
// creates users.
var unpacked = []string{"glance-common", "haproxy", "nova-common", "rabbitmq-server"}

// hosts have a nova-compute each.
var hosts = []string{"c1", "c2", "c3"}

// controlPlane is the set of OpenStack services on loopback. The exported methods are for templates.
type controlPlane struct {
	Dir      string
	Unpacked string
	Password string
	treenode string
	python   string
	ports    map[string]int
	processes
}

func newControlPlane(treenode, python, dir string) (*controlPlane, error) {
	p := &controlPlane{
		Dir: dir, Unpacked: filepath.Join(dir, "unpacked"), Password: rand.Text(), treenode: treenode, python: python,
		ports: map[string]int{}, processes: processes{filepath.Join(dir, "log"), map[string]*service{}},
	}
	names := []string{"keystone", "glance", "nova", "neutron", "placement", "rabbit", "rabbit-nodes", "epmd"}
	free, err := local.FreePorts(len(names))
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		p.ports[name] = free[i]
	}
	for _, name := range []string{"log", "state", "images", "rabbit", "fernet", "credential", "unpacked"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			return nil, err
		}
	}
	return p, p.configure()
}

// Port returns a service's port.
func (p *controlPlane) Port(name string) string { return strconv.Itoa(p.ports[name]) }

// At returns a service's address.
func (p *controlPlane) At(name string) string { return local.Loopback(p.ports[name]) }

// Database returns the connection URL of a database.
func (p *controlPlane) Database(name string) string {
	return "mysql+pymysql://root@localhost/" + name + "?unix_socket=" + p.path("mysql.sock")
}

func (p *controlPlane) path(name string) string { return filepath.Join(p.Dir, name) }

// configure writes the configuration files and token keys.
func (p *controlPlane) configure() error {
	all, err := template.ParseFS(configurations, "configurations/*")
	if err != nil {
		return err
	}
	for _, name := range []string{"keystone.conf", "glance.conf", "nova.conf", "treenode.yaml"} {
		var text strings.Builder
		if err := all.ExecuteTemplate(&text, name, p); err != nil {
			return err
		}
		if err := p.write(name, text.String()); err != nil {
			return err
		}
	}
	for _, name := range []string{"fernet/0", "fernet/1", "credential/0", "credential/1"} {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // never fails
		if err := p.write(name, base64.URLEncoding.EncodeToString(key)); err != nil {
			return err
		}
	}
	return nil
}

func (p *controlPlane) write(name, text string) error {
	return os.WriteFile(p.path(name), []byte(text), 0o600)
}

// unpack downloads and extracts the packages in unpacked.
func (p *controlPlane) unpack(ctx context.Context) error {
	script := `cd "$0" && apt-get download "$@" && for package in *.deb; do dpkg -x "$package" . || exit; done`
	if err := run(ctx, nil, append([]string{"sh", "-c", script, p.Unpacked}, unpacked...)...); err != nil {
		return fmt.Errorf("%w: %w", stage.ErrMissing, err)
	}
	return nil
}

// startStores starts the database and the message queue.
func (p *controlPlane) startStores(ctx context.Context) error {
	me, err := user.Current()
	if err != nil {
		return err
	}
	data, socket := "--datadir="+p.path("mysql"), "--socket="+p.path("mysql.sock")
	if err := run(ctx, nil, "mariadb-install-db", "--no-defaults", "--user="+me.Username, data,
		"--auth-root-authentication-method=normal", "--skip-test-db"); err != nil {
		return fmt.Errorf("%w: %w", stage.ErrMissing, err)
	}
	if err := p.start("mariadb", nil, "/usr/sbin/mariadbd", "--no-defaults", "--user="+me.Username, data, socket, "--pid-file="+p.path("mysql/pid"),
		"--skip-networking", "--innodb-flush-log-at-trx-commit=0", "--max-connections=1000"); err != nil {
		return err
	}
	if err := p.startRabbit(); err != nil {
		return err
	}
	var sql strings.Builder
	for _, name := range []string{"keystone", "glance", "nova_api", "nova", "nova_cell0"} {
		fmt.Fprintf(&sql, "CREATE DATABASE IF NOT EXISTS %s CHARACTER SET utf8mb3;", name)
	}
	return p.until(ctx, func() error {
		return run(ctx, nil, "mariadb", "--no-defaults", socket, "--user=root", "--execute="+sql.String())
	})
}

func (p *controlPlane) startRabbit() error {
	servers, err := filepath.Glob(filepath.Join(p.Unpacked, "usr/lib/rabbitmq/lib/rabbitmq_server-*/sbin/rabbitmq-server"))
	if err != nil || len(servers) != 1 {
		return fmt.Errorf("the package has %d programs rabbitmq-server: %w", len(servers), err)
	}
	if err := errors.Join(p.write("rabbit/plugins", "[].\n"), p.write("rabbit/rabbitmq.conf", "loopback_users = none\n")); err != nil {
		return err
	}
	names := []string{"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + p.Port("epmd")}
	if err := p.start("epmd", names, "epmd"); err != nil {
		return err
	}
	return p.start("rabbit", append(names,
		"HOME="+p.path("rabbit"),
		"RABBITMQ_NODENAME=cloud@localhost",
		"RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
		"RABBITMQ_NODE_PORT="+p.Port("rabbit"),
		"RABBITMQ_DIST_PORT="+p.Port("rabbit-nodes"),
		"RABBITMQ_MNESIA_BASE="+p.path("rabbit/data"),
		"RABBITMQ_LOG_BASE="+p.logs,
		"RABBITMQ_CONF_ENV_FILE=/dev/null",
		"RABBITMQ_CONFIG_FILE="+p.path("rabbit/rabbitmq.conf"),
		"RABBITMQ_ENABLED_PLUGINS_FILE="+p.path("rabbit/plugins"),
		"RABBITMQ_PID_FILE="+p.path("rabbit/pid"),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1} +S 1:1",
	), servers[0])
}

// program returns the command line of a Nova or Glance program.
func (p *controlPlane) program(project, name string, args ...string) []string {
	main := fmt.Sprintf("import sys; from %s.cmd import %s as program; sys.argv[0] = '%[1]s-%[2]s'; sys.exit(program.main())", project, name)
	return append([]string{p.python, "-W", "ignore", "-c", main, "--config-file", p.path(project + ".conf")}, args...)
}

// install creates the database schemas concurrently, and calls keystone once Keystone's is ready.
func (p *controlPlane) install(ctx context.Context, keystone func(context.Context) error) error {
	all, ctx := errgroup.WithContext(ctx)
	manage := func(project string, args ...string) error {
		return run(ctx, nil, p.program(project, "manage", args...)...)
	}
	all.Go(func() error {
		command := []string{"keystone-manage", "--config-file", p.path("keystone.conf")}
		if err := run(ctx, nil, append(command, "db_sync")...); err != nil {
			return err
		}
		if err := run(ctx, nil, append(command, "bootstrap", "--bootstrap-password", p.Password,
			"--bootstrap-public-url", "http://"+p.At("keystone")+"/v3",
			"--bootstrap-internal-url", "http://"+p.At("keystone")+"/v3", "--bootstrap-region-id", region)...); err != nil {
			return err
		}
		return keystone(ctx)
	})
	all.Go(func() error { return manage("glance", "db_sync") })
	all.Go(func() error {
		for _, args := range [][]string{
			{"api_db", "sync"},
			{"cell_v2", "map_cell0", "--database_connection", p.Database("nova_cell0")},
			{"db", "sync"},
			{"cell_v2", "create_cell", "--name", "cell1"},
		} {
			if err := manage("nova", args...); err != nil {
				return err
			}
		}
		return nil
	})
	return all.Wait()
}

func (p *controlPlane) startKeystone(ctx context.Context) error {
	if err := p.start("keystone", []string{"OS_KEYSTONE_CONFIG_DIR=" + p.Dir}, "uwsgi", "--plugin", "python3", "--http-socket", p.At("keystone"),
		"--wsgi-file", "/usr/bin/keystone-wsgi-public", "--need-app", "--die-on-term", "--master", "--lazy-apps", "--processes", "2",
		"--buffer-size", "65535", "--post-buffering", "1048576", "--disable-logging", "--add-header", "Connection: close"); err != nil {
		return err
	}
	return p.awaitService(ctx, "keystone", "/v3")
}

// startCompute starts Glance and Nova. Keystone and Placement must be running.
func (p *controlPlane) startCompute(ctx context.Context) error {
	if err := p.start("glance", nil, p.program("glance", "api")...); err != nil {
		return err
	}
	for _, name := range []string{"conductor", "scheduler", "api_os_compute"} {
		if err := p.start(name, nil, p.program("nova", name)...); err != nil {
			return err
		}
	}
	for _, host := range hosts {
		if err := p.write(host+".conf", "[DEFAULT]\nhost = "+host+"\n"); err != nil {
			return err
		}
		if err := p.start(host, nil, p.program("nova", "compute", "--config-file", p.path(host+".conf"))...); err != nil {
			return err
		}
	}
	return errors.Join(p.awaitService(ctx, "glance", "/healthcheck"), p.awaitService(ctx, "nova", "/"))
}

// awaitService waits until a service responds.
func (p *controlPlane) awaitService(ctx context.Context, name, path string) error {
	return p.until(ctx, func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.At(name)+path, nil)
		if err != nil {
			return err
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		if response.StatusCode >= http.StatusBadRequest {
			err = fmt.Errorf("%s answers %s", name, response.Status)
		}
		return errors.Join(err, response.Body.Close())
	})
}

// until polls condition, and fails early if a service exits.
func (p *controlPlane) until(ctx context.Context, condition func() error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := stage.Until(ctx, stepTimeout, func() error {
		if err := p.checkRunning(); err != nil {
			cancel(err)
			return err
		}
		return condition()
	})
	return err
}

// serveNeutron serves a stub of Neutron that returns empty lists. Nova queries it even for servers
// without ports.
func (p *controlPlane) serveNeutron() error {
	listener, err := net.Listen("tcp", p.At("neutron"))
	if err != nil {
		return err
	}
	server := &http.Server{ReadHeaderTimeout: stage.WaitTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.Error(w, "{}", http.StatusNotImplemented)
			return
		}
		list := strings.ReplaceAll(strings.TrimSuffix(filepath.Base(r.URL.Path), "/"), "-", "_")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, "{%q: []}", list) //nolint:gosec // JSON, for Nova
	})}
	go func() { _ = server.Serve(listener) }() // until the process exits
	return nil
}
