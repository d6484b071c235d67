//! `/wholeLogs/{namespace}/{pod}/{uid}/{container}`: all attempts of a container with their rotated files, also of a deleted pod.
//!
//! The uid keeps pods of the same name apart. The API server decides which uid a user may read.

#![expect(clippy::disallowed_methods, reason = "it runs on a blocking thread")]

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use flate2::read::GzDecoder;
use jiff::Timestamp;
use tokio::sync::mpsc;

use super::logs::{Filter, Options};
use crate::pod::kept_logs;
use crate::pod::paths::{Paths, entries, is_name};
use crate::runtime::log_line;
use crate::{blocking, limits};

pub struct WholeLog {
    /// Oldest first.
    files: VecDeque<PathBuf>,
    open: Box<dyn BufRead + Send>,
    until: Option<Timestamp>,
}

impl WholeLog {
    /// Returns `None` if the node has no file of the container. Blocks.
    pub fn find(
        paths: &Paths,
        [namespace, pod, uid, container]: [&str; 4],
        until: Option<Timestamp>,
    ) -> Option<Self> {
        let pod = format!("{namespace}_{pod}_{uid}");
        if !is_name(&pod) || !is_name(container) {
            return None;
        }
        let roots = [kept_logs::folder(paths)]
            .into_iter()
            .chain(paths.holds(uid).then(|| paths.pod_logs_dir.clone()));
        let files = roots.flat_map(|root| entries(&root.join(&pod).join(container)));
        let files = files.filter(|file| file.symlink_metadata().is_ok_and(|found| found.is_file()));
        let ordered: BTreeMap<_, _> = files.filter_map(|file| Some((position(&file)?, file))).collect();
        (!ordered.is_empty()).then(|| Self::of(ordered.into_values().collect(), until))
    }

    fn of(files: VecDeque<PathBuf>, until: Option<Timestamp>) -> Self {
        Self { files, open: Box::new(io::empty()), until }
    }

    /// A slow client holds no thread, since each batch of lines is a blocking call of its own.
    pub async fn copy(mut self, options: Options, out: mpsc::Sender<Bytes>) {
        let (mut filter, mut tail) = (Filter::new(&options), options.tail_lines);
        loop {
            let (batch, tail) = (self, tail.take());
            let (rest, lines) = blocking::run(move || batch.read_batch(tail)).await;
            let mut chunk = Vec::new();
            let goes_on = match lines {
                Ok(lines) => !lines.is_empty() && lines.iter().all(|line| filter.take(line, &mut chunk)),
                Err(error) => {
                    chunk = format!("cannot read on: {error}\n").into();
                    false
                }
            };
            if out.send(chunk.into()).await.is_err() || !goes_on {
                return;
            }
            self = rest;
        }
    }

    fn read_batch(mut self, tail: Option<usize>) -> (Self, io::Result<Vec<Vec<u8>>>) {
        let lines = tail.map_or(Ok(()), |count| self.skip_to_tail(count)).and_then(|()| {
            let (mut lines, mut bytes) = (Vec::new(), 0);
            while bytes < limits::LOG_BATCH_BYTES
                && let Some(line) = self.next_line()?
            {
                bytes += line.len();
                lines.push(line);
            }
            Ok(lines)
        });
        (self, lines)
    }

    /// Compressed files cannot be read backwards, so it counts the lines of the newest files.
    fn skip_to_tail(&mut self, wanted: usize) -> io::Result<()> {
        let (mut older, mut count) = (std::mem::take(&mut self.files), 0);
        while count < wanted
            && let Some(file) = older.pop_back()
        {
            let mut one = Self::of([file.clone()].into(), self.until);
            while one.next_line()?.is_some() {
                count += 1;
            }
            self.files.push_front(file);
        }
        (wanted..count).try_for_each(|_| self.next_line().map(drop))
    }

    fn next_line(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        while self.open.by_ref().take(limits::LOG_LINE_BYTES as u64).read_until(b'\n', &mut line)? == 0 {
            let Some(path) = self.files.pop_front() else { return Ok(None) };
            let file = File::open(&path)?;
            self.open = if path.extension().is_some_and(|it| it == "gz") {
                Box::new(BufReader::new(GzDecoder::new(file)))
            } else {
                Box::new(BufReader::new(file))
            };
        }
        let time = || log_line::parse(&line)?.timestamp.parse::<Timestamp>().ok();
        Ok(self.until.is_none_or(|until| time() <= Some(until)).then_some(line))
    }
}

/// Orders `2.log.20261121-101500.gz` before `2.log`, and that before `10.log`.
fn position(file: &Path) -> Option<(u32, bool, String)> {
    let (attempt, stamp) = file.file_name()?.to_str()?.split_once(".log")?;
    Some((attempt.parse().ok()?, stamp.is_empty(), stamp.trim_end_matches(".gz").to_owned()))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::Write;

    use flate2::write::GzEncoder;

    use super::*;

    #[tokio::test]
    async fn kept_rotated_and_current_files_read_as_one_log() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths { root_dir: root.path().into(), pod_logs_dir: root.path().join("logs") };
        let logs = paths.pod_logs_dir.join("n_p_u/web");
        [&logs, &paths.pod("u")].into_iter().try_for_each(fs::create_dir_all).unwrap();
        let line = |second: u8| format!("1970-01-01T00:00:0{second}Z stdout F {second}\n");
        let compressed = File::create(logs.join("2.log.19700101-000002.gz")).unwrap();
        GzEncoder::new(compressed, Default::default()).write_all((line(1) + &line(2)).as_bytes()).unwrap();
        fs::write(logs.join("2.log"), line(3)).unwrap();
        fs::write(logs.join("10.log"), line(4)).unwrap();
        kept_logs::keep_file(&paths, &logs.join("2.log"));

        for (tail_lines, until, expected) in
            [(None, 9, "1\n2\n3\n4\n"), (Some(2), 3, "2\n3\n"), (Some(0), 9, "")]
        {
            let log =
                WholeLog::find(&paths, ["n", "p", "u", "web"], Timestamp::from_second(until).ok()).unwrap();
            let (sender, mut receiver) = mpsc::channel(8);
            log.copy(Options { tail_lines, ..Options::default() }, sender).await;
            assert_eq!(receiver.recv().await.unwrap(), expected);
        }
        for name in
            [["n", "p", "other", "web"], ["n", "p", "u", "../n_p_u/web"], ["../logs/n", "p", "u", "web"]]
        {
            assert!(WholeLog::find(&paths, name, None).is_none(), "{name:?}");
        }
    }
}
