package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// skipLockedRetries allows for SKIP LOCKED, which can miss a free row while another caller has locked it.
const skipLockedRetries = 10

const (
	createSQL = `DROP TABLE IF EXISTS ids;
		CREATE TABLE ids (id int PRIMARY KEY, owner uuid)
			WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = off);
		INSERT INTO ids SELECT generate_series(0, %d);
		CREATE INDEX free_ids ON ids (id) WHERE owner IS NULL`
	claimSQL = `UPDATE ids SET owner = $1 WHERE id =
		(SELECT id FROM ids WHERE owner IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`
)

// postgres is a store with a row for each id.
type postgres struct {
	pool    *pgxpool.Pool
	version string
}

func connectPostgres(ctx context.Context, connection string) (*postgres, error) {
	pool, err := pgxpool.New(ctx, connection)
	if err != nil {
		return nil, err
	}
	var version string
	if err := pool.QueryRow(ctx, "SHOW server_version").Scan(&version); err != nil {
		pool.Close()
		return nil, err
	}
	number, _, _ := strings.Cut(version, " ")
	return &postgres{pool: pool, version: number}, nil
}

func (p *postgres) create(ctx context.Context, size int) error {
	if _, err := p.pool.Exec(ctx, fmt.Sprintf(createSQL, size-1)); err != nil {
		return err
	}
	var standbys int
	if err := p.pool.QueryRow(ctx, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'").Scan(&standbys); err != nil {
		return err
	}
	if standbys != 2 {
		return fmt.Errorf("%d standbys are connected, want 2", standbys)
	}
	return nil
}

func (p *postgres) occupy(ctx context.Context, ids []int) error {
	if _, err := p.pool.Exec(ctx, "UPDATE ids SET owner = gen_random_uuid() WHERE id = ANY($1)", ids); err != nil {
		return err
	}
	_, err := p.pool.Exec(ctx, "VACUUM (ANALYZE, INDEX_CLEANUP ON) ids")
	return err
}

func (p *postgres) claim(ctx context.Context) (lease, error) {
	l := lease{owner: uuid.NewString()}
	err := p.pool.QueryRow(ctx, claimSQL, l.owner).Scan(&l.id)
	if errors.Is(err, pgx.ErrNoRows) {
		return lease{}, errFull
	}
	return l, err
}

func (p *postgres) release(ctx context.Context, l lease) error {
	tag, err := p.pool.Exec(ctx, "UPDATE ids SET owner = NULL WHERE id = $1 AND owner = $2", l.id, l.owner)
	if err != nil {
		return err
	}
	if tag.RowsAffected() != 1 {
		return fmt.Errorf("%w: id %d has another owner", errWrong, l.id)
	}
	return nil
}
