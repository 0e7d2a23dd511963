package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyALastingKeyOfTheProfileInUseIsSaved(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("AWS_CONFIG_FILE", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "")
	writeFile(t, home+"/.aws/credentials", `[default]
aws_access_key_id = FIRST
aws_secret_access_key = one
[lab]
aws_access_key_id = SECOND
aws_secret_access_key = two
[brief]
aws_access_key_id = THIRD
aws_secret_access_key = three
aws_session_token = token
`)
	writeFile(t, home+"/.aws/config", "[profile role]\nrole_arn = arn:aws:iam::1:role/hub\nsource_profile = lab\n")
	for profile, want := range map[string]string{
		"":        "AWS_ACCESS_KEY_ID=FIRST\nAWS_SECRET_ACCESS_KEY=one\n",
		"lab":     "AWS_ACCESS_KEY_ID=SECOND\nAWS_SECRET_ACCESS_KEY=two\n",
		"brief":   "",
		"role":    "",
		"unknown": "",
	} {
		t.Setenv("AWS_PROFILE", profile)
		if got := credentialsFromHome(t.Context(), "s3"); got != want {
			t.Errorf("profile %q: got %q", profile, got)
		}
	}
}

func TestTheBucketIsCheckedWithWhatTheServiceGets(t *testing.T) {
	const proxy = "http://me:a\"$b`c`\\ '@proxy.test:3128"
	dir := t.TempDir()
	writeFile(t, dir+"/home/company.pem", "certificates\n")
	t.Setenv("HOME", dir+"/home")
	t.Setenv("HTTPS_PROXY", proxy)
	t.Setenv("AWS_CA_BUNDLE", dir+"/home/company.pem")
	t.Setenv("AWS_PROFILE", "sso")
	r := &Result{Role: Hub, Config: dir + "/etc/hub.toml"}
	saved, err := r.saveEnvironment()
	if err != nil {
		t.Fatal(err)
	}

	const show = `printf '%s\n' "$HTTPS_PROXY" "$AWS_CA_BUNDLE" "$AWS_PROFILE"; cat "$AWS_CA_BUNDLE"; ls "$HOME" 2>/dev/null || true`
	want := strings.Join([]string{proxy, dir + "/etc/hub.aws_ca_bundle.pem", "", "certificates\n"}, "\n")
	var checked []byte
	err = asService(saved, func() (err error) {
		checked, err = exec.Command("sh", "-c", show).Output()
		return err
	})
	if string(checked) != want || err != nil {
		t.Errorf("the check sees %q, %v", checked, err)
	}
	service := exec.Command("sh", "-c", `. "$0"; `+show, dir+"/etc/hub.env")
	service.Env = []string{"PATH=" + os.Getenv("PATH")}
	if got, err := service.Output(); string(got) != want || err != nil {
		t.Errorf("the service sees %q, %v", got, err)
	}
	if os.Getenv("AWS_PROFILE") != "sso" {
		t.Error("the environment was not put back")
	}
}
