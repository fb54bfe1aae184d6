"""The CLI, Python, browsers and agents reach a head through nginx, and through an HTTP proxy."""

import html
import re
import shlex
import ssl
import urllib.parse
import urllib.request

from machines import SECRET, blocks, firewall, network, shell, wait_for

MANUAL = "docs/operations/networks.md"
SITE = "https://lab.example.org/ringrift"
PROXY = "http://anna:s3cret@10.1.2.2:3128"
IN_PYTHON = """import pathlib, pickle, ringrift
client = pickle.loads(pickle.dumps(ringrift.Client({arguments})))
client.status()
pathlib.Path("code").mkdir(exist_ok=True)
pathlib.Path("code/word").write_text("uploaded")
run = client.submit(["cat", "word"], upload="code")
run.wait()
print(run.logs())"""


def python(arguments=""):
    return f"python3 -c {shlex.quote(IN_PYTHON.format(arguments=arguments))}"


def start_nginx(head):
    """Port 443 has the manual's settings and a private authority. Port 8443 has nginx's own, and TLS 1.2."""
    new_key = "-nodes -newkey rsa:2048 -days 2"
    for_site = f"{new_key} -subj /CN=lab.example.org -addext subjectAltName=DNS:lab.example.org"
    head.run(f"""openssl req -x509 {new_key} -subj /CN=lab -addext keyUsage=keyCertSign -keyout ca.key -out ca.pem
        openssl req -x509 {for_site} -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:false \
            -keyout site.key -out site.pem
        openssl req -x509 {for_site} -keyout self.key -out self.pem""")
    (head.folder / "nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; events {{}}
        http {{
            access_log access.log; client_body_temp_path body; proxy_temp_path proxy;
            server {{
                listen 443 ssl; ssl_certificate site.pem; ssl_certificate_key site.key; ssl_protocols TLSv1.3;
                {blocks(MANUAL, "nginx")[0]}
            }}
            server {{
                listen 10.1.0.3:8443 ssl; ssl_certificate self.pem; ssl_certificate_key self.key; ssl_protocols TLSv1.2;
                location / {{ proxy_pass http://127.0.0.1:8770; }}
                location /away/ {{ proxy_pass http://127.0.0.1:1/; }}
            }}
        }}""")
    head.begin("exec nginx -p $PWD -c nginx.conf -e stderr", "nginx.log")
    wait_for("nginx listens", lambda: ":8443" in head.run("ss -ltn"))


def through_nginx(head, laptop):
    login = blocks(MANUAL, "sh gateway")[0].strip()
    assert "--ca-file" in laptop.run(login, status=3)
    assert "ca_file=" in laptop.run(python(f"{SITE!r}, token_file='anna.token'"), status=1)
    with_secret = f"export RINGRIFT_CA_FILE=ca.pem RINGRIFT_AGENTS={SITE} RINGRIFT_CLUSTER_AUTH_TOKEN={SECRET};"
    assert "never with the cluster's secret" in laptop.run(f"{with_secret} ringrift ls", status=3)
    assert "never with the cluster's secret" in laptop.run(f"{with_secret} {python()}", status=1)
    agent = laptop.begin(f"exec ringrift-agent --join lab.example.org:443 --token {SECRET}")
    wait_for("the agent names the cause", lambda: "passes TCP through" in laptop.log())
    agent.kill()
    assert not (head.folder / "access.log").read_text(), "no request has passed"

    laptop.run(f"SSL_CERT_FILE=ca.pem ringrift --agent {SITE} --token-file anna.token ls")
    laptop.run(f"{login} --ca-file ca.pem; head -c 3000000 /dev/urandom >large; ringrift data put large")
    laptop.run("ringrift submit --wait --run-id hello -- echo hello")
    assert "hello" in laptop.run("ringrift logs hello/0")
    assert "uploaded" in laptop.run(python())
    assert "uploaded" in laptop.run(f"ringrift ls --ca-file site.pem; {python('ca_file=' + repr('site.pem'))}")

    plain = "https://lab.example.org:8443"
    usual = f"export RINGRIFT_CA_FILE=self.pem RINGRIFT_AGENTS={plain} RINGRIFT_CLUSTER_AUTH_TOKEN_FILE=anna.token;"
    assert "uploaded" in laptop.run(f"{usual} {python()}")
    too_large = f"{usual} head -c 3000000 /dev/urandom >large; ringrift data put large"
    assert "client_max_body_size" in laptop.run(too_large, status=1)
    laptop.run(f"{usual} ringrift --agent {plain}/away,{plain} data put self.pem")
    assert "no reply from an agent" in laptop.run(f"{usual} ringrift --agent {plain}/away ls", status=3)
    assert "no reply from an agent" in laptop.run(f"{usual} {python(repr(plain + '/away'))}", status=1)


def in_browser(head):
    """Logs in by the link that the head prints, and opens all that the pages link to."""
    tls = ssl.create_default_context(cafile=head.folder / "ca.pem")
    cookies = urllib.request.HTTPCookieProcessor()
    handlers = [urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls), cookies]
    browser = urllib.request.build_opener(*handlers)
    link, code = head.ringrift("ui", "--print").strip().split("#code=")
    assert link == f"{SITE}/ui/login", link
    form = urllib.parse.urlencode({"secret": code, "next": "/ui/runs/hello"}).encode()
    origin = {"Origin": "https://lab.example.org"}
    assert browser.open(urllib.request.Request(link, form, origin)).url == f"{SITE}/ui/runs/hello"
    assert [cookie.secure for cookie in cookies.cookiejar] == [True]
    seen, unseen = set(), {f"{SITE}/"}
    while unseen:
        url = unseen.pop()
        seen.add(url)
        assert url.startswith(f"{SITE}/"), url
        page = browser.open(urllib.request.Request(url, headers={"Accept": "text/html,application/xhtml+xml"}))
        if page.headers.get_content_type() == "text/html":
            links = re.findall(r' (?:href|src|action)="(?!data:)([^"#]+)', page.read().decode())
            unseen |= {urllib.parse.urljoin(page.url, html.unescape(link)) for link in links} - seen
    assert {f"{SITE}/ui/work/hello/0", f"{SITE}/ui/assets/live.js", f"{SITE}/work_queue"} <= seen, seen


def through_proxy(head, laptop, proxy, box):
    direct = f"ringrift login {head.address} --name direct --token-file anna.token"
    laptop.run(f"export HTTPS_PROXY=http://127.0.0.1:1; {direct}; {python()}")
    settings = "Port 3128\nBasicAuth anna s3cret\nConnectPort 8770\n"
    (proxy.folder / "proxy.conf").write_text(settings)
    proxy.begin("exec tinyproxy -d -c proxy.conf")
    wait_for("the proxy listens", lambda: ":3128" in proxy.run("ss -ltn"))
    firewall(f"ip saddr {proxy.address} accept", f"ip daddr {proxy.address} accept", "ct state new reject")
    assert "give it as --proxy" in laptop.run(f"HTTPS_PROXY={PROXY} ringrift ls", status=3)
    assert "give it as proxy=" in laptop.run(f"HTTPS_PROXY={PROXY} {python()}", status=1)
    for cause, flags in [
        ("asks for a valid login", f"--proxy {proxy.address}:3128"),
        ("cannot connect to the proxy", f"--proxy {proxy.address}:1"),
        ("refuses the tunnel", f"--proxy {PROXY} --agent {head.address}:443 --token-file anna.token"),
    ]:
        said = laptop.run(f"ringrift ls {flags}", status=3)
        assert cause in said and "s3cret" not in said, said
    assert "407" in laptop.run(python(f"proxy='{proxy.address}:3128'"), status=1)

    head.ringrift("drain", "m0")
    line = head.ringrift("ca", "invite", "--command").strip()
    box.begin(f"export HTTPS_PROXY={PROXY} RINGRIFT_NODE_ID=box; {line}")
    assert "uploaded" in laptop.run(f"{direct} --proxy {PROXY}; {python()}")
    task = """sh -c 'ip address >"$0"' ringrift-output:where"""
    laptop.run(f"ringrift submit --wait --scratch --run-id where -- {task}; ringrift outputs where where")
    assert box.address in next((laptop.folder / "where").rglob("where")).read_text()


with network(4) as (head, laptop, proxy, box):
    (head.folder / "hosts").write_text("127.0.0.1 localhost\n10.1.0.3 lab.example.org\n")
    shell(f"ip -n m0 address add 10.1.0.3/24 dev eth0; mount --bind {head.folder}/hosts /etc/hosts")
    own = ["--node-id", "m0", "--data-dir", str(head.folder / "data"), "--disk-limit", "100"]
    head.spawn("ringrift-agent", *own, "--listen", "0.0.0.0:8770", "--pages-url", SITE)
    wait_for("the head is healthy", lambda: head.get("/health"))
    start_nginx(head)
    (laptop.folder / "anna.token").write_text(head.ringrift("token", "create", "anna", "--role", "submit"))
    shell(f"cp {head.folder}/ca.pem {head.folder}/self.pem {head.folder}/site.pem {laptop.folder}")
    through_nginx(head, laptop)
    in_browser(head)
    through_proxy(head, laptop, proxy, box)
    print("each way led to the cluster, or said why not")
