//! Repeats a request to the node until a deadline, so that a mount outlasts restarts of nodes.

use std::time::Duration;

use fuser::Errno;
use ipfs_kit_client::Error;
use ipfs_kit_model::error_code::{Code, Reason};
use tokio::time::Instant;

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// Why a request of the kernel fails.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// An answer, not a failure to get one.
    #[error("{0:?}")]
    Answer(Errno),
    #[error(transparent)]
    Node(Error),
    #[error("the node did not answer within --io-timeout")]
    Late,
    /// No attempt will ever succeed.
    #[error("the content is malformed: {0}")]
    Malformed(String),
}

impl Failed {
    pub fn errno(&self) -> Errno {
        match self {
            Self::Answer(errno) => *errno,
            Self::Node(error) if is_refusal(error) => Errno::EACCES,
            Self::Node(_) | Self::Late | Self::Malformed(_) => Errno::EIO,
        }
    }
}

fn is_refusal(error: &Error) -> bool {
    matches!(error.code().known(), Some(Code::Unauthorised | Code::NotPermitted | Code::Denied))
}

pub struct Attempts {
    deadline: Instant,
    pause: Duration,
    last: Option<Error>,
}

impl Attempts {
    pub fn within(timeout: Duration) -> Self {
        Self { deadline: Instant::now() + timeout, pause: PAUSE_MIN, last: None }
    }

    /// `None` asks for another attempt.
    pub async fn run<T>(
        &mut self,
        attempt: impl Future<Output = Result<T, Error>>,
    ) -> Result<Option<T>, Failed> {
        let error = match tokio::time::timeout_at(self.deadline, attempt).await {
            Ok(Ok(value)) => return Ok(Some(value)),
            Ok(Err(error)) => error,
            Err(_) => return Err(self.last.take().map_or(Failed::Late, Failed::Node)),
        };
        if error.reason() == Some(Reason::NoSuchPath) {
            return Err(Failed::Answer(Errno::ENOENT));
        }
        if let Some(Code::Content | Code::NotUnixfs | Code::NotAFile | Code::Hash | Code::Codec) =
            error.code().known()
        {
            return Err(Failed::Malformed(error.to_string()));
        }
        if is_refusal(&error) || Instant::now() + self.pause >= self.deadline {
            return Err(Failed::Node(error));
        }
        self.last = Some(error);
        tokio::time::sleep(self.pause).await;
        self.pause = (2 * self.pause).min(PAUSE_MAX);
        Ok(None)
    }
}
