//! Drives Chromium through its WebDriver (<https://www.w3.org/TR/webdriver2/>).

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

/// Time limit for one command.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// The pause between two looks at a page.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// A browser without a window. It ends when this is dropped.
pub struct Browser {
    driver: Child,
    port: u16,
    session: String,
}

impl Browser {
    /// Starts `chromedriver`, which starts Chromium.
    pub fn start() -> io::Result<Self> {
        let mut driver = Command::new("chromedriver")
            .arg("--port=0")
            .stdout(Stdio::piped())
            .spawn()?;
        let output = driver.stdout.take().expect("it is piped");
        let lines = BufReader::new(output).lines().map_while(Result::ok);
        let port = lines.into_iter().find_map(|line| {
            let (_, port) = line.split_once("successfully on port ")?;
            port.trim_end_matches('.').parse().ok()
        });
        let mut browser = Self {
            driver,
            port: port.ok_or_else(|| io::Error::other("chromedriver did not start"))?,
            session: String::new(),
        };
        let mut arguments = vec![
            "--headless=new",
            "--disable-gpu",
            "--hide-scrollbars",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--force-device-scale-factor=1",
        ];
        if rustix::process::geteuid().is_root() {
            // Chromium refuses to run as root with its sandbox.
            arguments.push("--no-sandbox");
        }
        let wanted =
            json!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": arguments}}}});
        let opened = browser.send("POST", "/session", &wanted)?;
        opened["sessionId"]
            .as_str()
            .unwrap_or_default()
            .clone_into(&mut browser.session);
        Ok(browser)
    }

    /// Loads a page.
    pub fn open(&self, url: &str) -> io::Result<()> {
        self.command("url", &json!({"url": url})).map(drop)
    }

    /// Runs a script in the page, and returns what it returns.
    pub fn run(&self, script: &str) -> io::Result<Value> {
        self.command("execute/sync", &json!({"script": script, "args": []}))
    }

    /// Waits until an expression is true. Returns how long that took, or `None` after `limit`.
    pub fn wait_until(&self, expression: &str, limit: Duration) -> io::Result<Option<Duration>> {
        let started = Instant::now();
        while started.elapsed() < limit {
            if self.run(&format!("return Boolean({expression})"))? == true {
                return Ok(Some(started.elapsed()));
            }
            std::thread::sleep(LOOK_EVERY);
        }
        Ok(None)
    }

    /// Presses and releases a key: a character, or a code point of the WebDriver's list.
    pub fn press(&self, key: char) -> io::Result<()> {
        let keys = json!({"actions": [{"type": "key", "id": "keyboard", "actions": [
            {"type": "keyDown", "value": key.to_string()}, {"type": "keyUp", "value": key.to_string()}]}]});
        self.command("actions", &keys).map(drop)
    }

    /// Sets the size of the page, and whether the user prefers dark colours.
    pub fn show_as(&self, (width, height): (u32, u32), is_dark: bool) -> io::Result<()> {
        let scheme = if is_dark { "dark" } else { "light" };
        let colours = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.devtools("Emulation.setEmulatedMedia", &colours)?;
        let size =
            json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.devtools("Emulation.setDeviceMetricsOverride", &size)
            .map(drop)
    }

    /// Sends a command of Chromium's own protocol.
    pub fn devtools(&self, command: &str, parameters: &Value) -> io::Result<Value> {
        let command = json!({"cmd": command, "params": parameters});
        self.command("goog/cdp/execute", &command)
    }

    /// Writes a picture of the page as PNG.
    pub fn picture(&self, file: &Path) -> io::Result<()> {
        let path = format!("/session/{}/screenshot", self.session);
        let picture = self.send("GET", &path, &Value::Null)?;
        let picture = from_base64(picture.as_str().unwrap_or_default());
        std::fs::write(file, picture)
    }

    fn command(&self, command: &str, body: &Value) -> io::Result<Value> {
        self.send(
            "POST",
            &format!("/session/{}/{command}", self.session),
            body,
        )
    }

    fn send(&self, method: &str, path: &str, body: &Value) -> io::Result<Value> {
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let mut stream = TcpStream::connect(("127.0.0.1", self.port))?;
        stream.set_read_timeout(Some(ANSWER_WITHIN))?;
        let length = body.len();
        write!(
            stream,
            "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}",
            self.port
        )?;
        // The driver keeps the connection open, so the header says where the answer ends.
        let (mut stream, mut length) = (BufReader::new(stream), 0);
        loop {
            let mut line = String::new();
            stream.read_line(&mut line)?;
            let Some((name, value)) = line.split_once(':') else {
                if line.trim().is_empty() {
                    break;
                }
                continue;
            };
            if name.eq_ignore_ascii_case("content-length") {
                length = value.trim().parse().unwrap_or(0);
            }
        }
        let mut answer: Value = serde_json::from_reader(stream.take(length))?;
        let value = answer["value"].take();
        match value["error"].as_str() {
            Some(error) => {
                let message = value["message"].as_str().unwrap_or_default();
                Err(io::Error::other(format!("{path}: {error}: {message}")))
            }
            None => Ok(value),
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let path = format!("/session/{}", self.session);
        // The driver's end closes the browser, too.
        let _closed = self.send("DELETE", &path, &Value::Null);
        let _killed = self.driver.kill();
        let _gone = self.driver.wait();
    }
}

fn from_base64(text: &str) -> Vec<u8> {
    const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let digit = |byte: u8| DIGITS.iter().position(|digit| *digit == byte);
    let digits: Vec<_> = text.bytes().filter_map(digit).collect();
    let bytes = digits.chunks(4).flat_map(|digits| {
        let bits = (0..4).fold(0, |bits, at| {
            bits << 6 | digits.get(at).copied().unwrap_or(0)
        });
        let bytes = [(bits >> 16) as u8, (bits >> 8) as u8, bits as u8];
        bytes.into_iter().take(digits.len().saturating_sub(1))
    });
    bytes.collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn base64_is_read() {
        assert_eq!(super::from_base64("UXVvcmF0ZQ=="), b"Quorate");
        assert_eq!(super::from_base64("UXVvcmF0ZS4="), b"Quorate.");
    }
}
