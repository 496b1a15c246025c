package waiter

import (
	"strings"
	"testing"
)

func TestSecretsAreKnownByNameOrValue(t *testing.T) {
	random := strings.Repeat("a1B2", 10)
	for want, settings := range map[string][]string{
		"credential": {
			"HF_TOKEN=hf_" + random, "CI_TOKEN=6f1c0e52-7b1d-4c3a-9d27-0a5be4f1c9d3", "WANDB_API_KEY=" + random, "AWS_SECRET_ACCESS_KEY=/" + random, "PGPASSWORD=1234", "DB_PASS=hunter2", "MYSQL_PWD=123456",
			"SSHPASS=x", "smtp_passwd=x", "GPG_PASSPHRASE=a b", "REDISCLI_AUTH=" + random, "GITHUB_PAT=" + random, "OS_PASSWORD=x", "API_KEY=1234567890123456",
			"OPENAI=sk-" + random, "HUB=hf_" + random, "DEPLOY=-----BEGIN OPENSSH PRIVATE KEY-----", "ALERTS=https://hooks.slack.com/services/T/B/x",
		},
		"other secret": {
			"DATABASE_URL=postgres://ann:pw@db/runs", "https_proxy=http://ann:p/w@proxy:3128", "BROKER=redis://:1234@cache", "http_proxy=ann:pw@proxy:3128",
			"INDEXES=https://a.example/simple https://ann:pw@b.example", "REMOTE=https://" + random + "@git.example/x", "DSN=host=db password=pw",
			"JDBC=jdbc:mysql://db/x?user=a&password=pw", "ODBC=Server=db;Pwd=pw", "JAVA_OPTS=-Dhttp.proxyPassword=pw", "BLOB=https://x/y?sv=1&sig=" + random,
			`CONFIG={"password": "pw"}`, "HEADERS=Authorization=Bearer " + random, "ARGS=--api-key " + random, "SORT_KEY=loss", "PASS=forward", "OS_PROJECT_NAME=lab", "TREENODE_FOR=1h",
			"TRIGGER_TOKEN=sks", "TRIGGER_TOKEN=<supercalifragilistic2>", "INSTANCE_TOKEN=ohwx_golden_retriever_in_the_park_v2", "STYLE_TOKEN=WatercolorPainting",
			"START_TOKEN=<|reserved_special_token_10|>", "KEY=validation_loss", "SECRET_WORD=banana", "PAT=*.csv",
		},
		"setting": {
			"LR=0.003", "MAX_TOKENS=512", "MAX_TOKENS=128k", "TOTAL_TOKENS=10000000000", "TOKEN_DROPOUT=1e-3", "KEY_DIM=64", "HF_TOKEN=", "USE_PASSWORD=false",
			"TOKENIZERS_PARALLELISM=false", "TOKENIZER=bert-base", "EOS_TOKEN=</s>", "KEYWORDS=a,b", "PASS=2", "RENDER_PASS=diffuse", "OLDPWD=/home/ann", "BYPASS=cache",
			"HF_TOKEN_PATH=/home/ann/token", "GOOGLE_APPLICATION_CREDENTIALS=/home/ann/a.json", "PATH=/opt/secret:/usr/local/bin", "https_proxy=http://proxy:3128",
			"REPO=ssh://git@host:22/x", "REPO=git@host:x/y", "PIP=git+https://host:443/x@main", "IMAGE=ubuntu:22.04@sha256:0123abcd", "LM_LICENSE_FILE=27000@a:27000@b",
			"ARGS=--eos_token=2 --max_tokens=100000000", "TREENODE_EACH_N=1",
		},
	} {
		for _, setting := range settings {
			got := "setting"
			if name, value, _ := strings.Cut(setting, "="); IsCredential(name, value) {
				got = "credential"
			} else if isSecret(name, value) {
				got = "other secret"
			}
			if got != want {
				t.Errorf("%s: got a %s, want a %s", setting, got, want)
			}
		}
	}
}

func TestChecksumsTellValuesApartButNotPasswords(t *testing.T) {
	for _, c := range []struct {
		name, a, b string
		differ     bool
	}{
		{"HF_TOKEN", "a", "b", true},
		{"PGPASSWORD", "a", "b", false},
		{"PASS", "forward", "backward", true},
		{"db_pass", "a", "b", false},
		{"URL", "postgres://ann:a@db/runs", "postgres://ann:b@db/runs", false},
		{"URL", "postgres://ann:a@db/runs", "postgres://ann:a@db/tests", true},
		{"DSN", "password=a host=db", "password=b host=db", false},
	} {
		if differ := keptChecksum(c.name, c.a) != keptChecksum(c.name, c.b); differ != c.differ {
			t.Errorf("%s=%s and %s: the checksums differ: got %t, want %t", c.name, c.a, c.b, differ, c.differ)
		}
	}
}
