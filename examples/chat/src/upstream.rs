//! A stand-in for a language model. Replace it by a streaming request to a real one.

use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};

/// Answers slowly, word by word. It breaks off when it repeats the word "fail" of a question.
pub fn answer(question: &str) -> impl Stream<Item = Result<String, String>> + use<> {
    let text = format!("You asked: {question} I am only a stand-in, but I answer word by word.");
    let words: Vec<_> = text.split_inclusive(' ').map(str::to_owned).collect();
    stream::iter(words).then(|word| async move {
        tokio::time::sleep(Duration::from_millis(100)).await;
        match word.trim() {
            "fail" => Err("the model has failed".to_owned()),
            _ => Ok(word),
        }
    })
}
